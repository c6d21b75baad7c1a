// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;

@Doc(
    "Where a setting comes from. A change of the rule for all domains leaves those of the VM"
        + " alone.")
public enum SettingOrigin {
  VM,
  RULE,
  DEFAULT
}
