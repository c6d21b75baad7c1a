// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Doc;
import java.util.List;

@Doc("A grid of VMs and days. A run counts for the day on which it has started.")
public record Nights(
    @Doc("Oldest first, such as `2027-01-31`.") List<String> days,
    @Doc("By name; only those that had a run.") List<Row> vms) {
  @Doc("A VM, or a disk without a VM.")
  public record Row(String name, @Doc("Only the days with a run.") List<Night> nights) {}

  @Doc("One day of a VM.")
  public record Night(
      String day,
      NightState state,
      @Doc("The ID of the run that explains the state.") String run) {}
}
