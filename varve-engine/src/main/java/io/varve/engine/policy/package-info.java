// SPDX-License-Identifier: Apache-2.0

/// The rule that decides which operations a pool has.
package io.varve.engine.policy;
