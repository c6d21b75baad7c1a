// SPDX-License-Identifier: Apache-2.0
/// Handlers for VMs.
package io.varve.ops.vm;
