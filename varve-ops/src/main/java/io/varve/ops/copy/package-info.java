// SPDX-License-Identifier: Apache-2.0
/// Handlers for replication, and its transport.
package io.varve.ops.copy;
