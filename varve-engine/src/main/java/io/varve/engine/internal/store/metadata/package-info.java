// SPDX-License-Identifier: Apache-2.0

/// The metadata log: each virtual pool records its contents and its operations in progress in a
/// file in its own directory. The catalog in the home lists the pools and describes external
/// storage.
package io.varve.engine.internal.store.metadata;
