// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;

@Doc(
    "Where a setting comes from. A change of the rule for all domains leaves those of the VM alone."
        + " `pool` and `disk` are their schedules, or the replication of its disks under another"
        + " name.")
public enum SettingOrigin {
  VM,
  RULE,
  DEFAULT,
  DISK,
  POOL
}
