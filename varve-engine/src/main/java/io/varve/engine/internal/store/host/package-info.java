// SPDX-License-Identifier: Apache-2.0

/// The identity of this host, and the properties of its mounts.
package io.varve.engine.internal.store.host;
