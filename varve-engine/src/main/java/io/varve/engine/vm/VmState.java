// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

/// The run state of a VM.
public enum VmState {
  RUNNING,
  /// Its vCPUs are stopped, and its disks are open.
  PAUSED,
  /// It was started to resume from saved memory, and has not loaded it yet: see
  /// [RunningVm#loadMemory].
  WAITING,
  /// It is not running; its disks are those of its stored definition.
  OFF
}
