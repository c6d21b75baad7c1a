// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc(
    "Lists runs, oldest first. Of consecutive upkeeps that only fail for the same VMs, it has the"
        + " last.")
public record ListRuns(
    @Doc("Only those with this VM or disk, and only its part of them.") @Nullable String vm,
    @Doc("Only the newest ones, from 1 to 1000. The default is 30.") @Nullable Integer limit) {}
