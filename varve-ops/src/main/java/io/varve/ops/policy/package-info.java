// SPDX-License-Identifier: Apache-2.0
/// Declares the settings of a VM's protection, and resolves their values and origins.
package io.varve.ops.policy;
