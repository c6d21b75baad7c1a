// SPDX-License-Identifier: Apache-2.0

/// What a VM snapshot stores besides its disks: its consistency, the guest's memory, UEFI variables
/// and the definition. The format is in `docs/format/vm-state.md`.
package io.varve.engine.internal.store.state;
