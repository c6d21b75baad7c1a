// SPDX-License-Identifier: Apache-2.0

/// Converts the formats of earlier releases.
package io.varve.engine.internal.admin.upgrade;
