// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What upkeep does for a VM or disk.")
public record Protection(
    @Doc("The retention of its schedule; null unless all its disks have one.")
        @Nullable String keep,
    @Doc("The destinations that all its disks are replicated to.") List<String> to,
    @Doc("The interval of its boot tests.") @Nullable String testBoot,
    @Doc("The retention at its destinations, or `all`; null if each has its own rule.")
        @Nullable String destKeep,
    @Doc("How long its destinations may be away, each `TIME` or `DESTINATION=TIME`.")
        List<String> away,
    @Doc(
            "A restore has not resumed all of its former protection, so it does not count as"
                + " protected.")
        boolean stopped) {}
