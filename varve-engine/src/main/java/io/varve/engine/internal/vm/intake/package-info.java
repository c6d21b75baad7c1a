// SPDX-License-Identifier: Apache-2.0

/// Takes the snapshots and chains of other programs into a VM's disks (ADR 61).
package io.varve.engine.internal.vm.intake;
