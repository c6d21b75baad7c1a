// SPDX-License-Identifier: Apache-2.0

/// Owners, migration and takeover in shared pools.
package io.varve.engine.internal.admin.cluster;
