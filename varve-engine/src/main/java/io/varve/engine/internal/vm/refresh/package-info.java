// SPDX-License-Identifier: Apache-2.0

/// Makes VMs follow the backing chains that jobs have changed, which frees merged layers.
package io.varve.engine.internal.vm.refresh;
