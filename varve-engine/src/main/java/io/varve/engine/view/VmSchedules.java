// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.Schedules;
import io.varve.engine.Varve;
import io.varve.engine.model.UpkeepEvent;
import java.util.function.Consumer;

/// Runs the schedules of a single VM.
public interface VmSchedules {
  static VmSchedules of(Varve engine) {
    return (VmSchedules) engine.schedules();
  }

  /// Like [Schedules#run], for the disks of one VM. Snapshots do not expire in this run.
  void runFor(String vm, Consumer<UpkeepEvent> events, Schedules.Hooks hooks);
}
