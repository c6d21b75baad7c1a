// SPDX-License-Identifier: Apache-2.0
/// Protects a VM by combining the handlers of other features.
package io.varve.ops.protection;
