// SPDX-License-Identifier: Apache-2.0

/// Hooks and notifications. They are stored in the home, so write access to a pool never runs a
/// command.
package io.varve.ops.hook;
