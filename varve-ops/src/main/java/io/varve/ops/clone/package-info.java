// SPDX-License-Identifier: Apache-2.0
/// Handlers for clones.
package io.varve.ops.clone;
