// SPDX-License-Identifier: Apache-2.0

/// Restores all VMs of a host, as a plan over the restores of single VMs.
package io.varve.ops.host;
