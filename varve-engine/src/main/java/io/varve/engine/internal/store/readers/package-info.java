// SPDX-License-Identifier: Apache-2.0

/// Finds the processes that read layers, or that keep deleted layers open.
package io.varve.engine.internal.store.readers;
