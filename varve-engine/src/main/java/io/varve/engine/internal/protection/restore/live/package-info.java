// SPDX-License-Identifier: Apache-2.0

/// What a guest depends on while it runs from a replica: its overlays, and the hold on its source.
package io.varve.engine.internal.protection.restore.live;
