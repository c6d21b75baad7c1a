// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import java.util.List;

@Doc("One setting of a policy.")
public record PolicySetting(
    @Doc("Its name.") ProtectionSetting setting,
    @Doc(
            "As on the command line; `yes` for a flag, and `in-place` or `in-pool` for the disks."
                + " Empty for the default.")
        List<String> values,
    @Doc("Where it comes from.") SettingOrigin origin) {}
