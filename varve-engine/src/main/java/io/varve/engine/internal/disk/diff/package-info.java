// SPDX-License-Identifier: Apache-2.0

/// Computes, sends and applies streams of changes between disk states.
package io.varve.engine.internal.disk.diff;
