// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import java.util.List;

@Doc("The state of the host's protection in one line, as the console and 'varve status' show it.")
public record Verdict(
    Level level,
    @Doc("Such as `no problems found; 9 of 10 VMs backed up, 1 with snapshots only`.") String text,
    @Doc("The VMs that have snapshots, and no backup, replica or mirror on other storage.")
        List<String> snapshotsOnly,
    @Doc("The VMs and domains without protection, except those that a rule leaves out.")
        List<String> notProtected) {
  @Doc("`problem` makes 'varve status' fail. `warning`: some VM would be lost with its disks.")
  public enum Level {
    OK,
    WARNING,
    PROBLEM
  }
}
