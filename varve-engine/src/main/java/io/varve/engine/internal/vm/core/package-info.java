// SPDX-License-Identifier: Apache-2.0

/// Operations on whole VMs: snapshot, revert, clone and delete.
package io.varve.engine.internal.vm.core;
