// SPDX-License-Identifier: Apache-2.0
/// Decides which retention applies at a destination, and which backups it must spare.
package io.varve.ops.retention;
