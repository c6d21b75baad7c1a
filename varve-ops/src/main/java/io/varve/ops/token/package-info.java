// SPDX-License-Identifier: Apache-2.0

/// Stores and verifies bearer tokens.
package io.varve.ops.token;
