// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.AdminOnly;
import io.varve.api.Buildable;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc(
    "Gives several VMs the same protection, and takes their scheduled snapshots at one instant. The"
        + " settings are those of one VM.")
@Buildable
public record ProtectVmGroup(
    @Doc("Registered VMs, or libvirt domains as `NAME` or `URI#NAME`.") @AdminOnly List<String> vms,
    @Doc("The retention; required the first time.") @Nullable String keep,
    @Doc("All destinations of their replicas.") List<String> to,
    @Doc("The retention at the destinations.") @Nullable String destKeep,
    @Doc("The interval of boot tests.") @Nullable String testBoot,
    @Doc("What a boot test waits for on the serial console.") @Nullable String pattern,
    @Doc("The pool for disks that are in none.") @Nullable String pool,
    @Doc("`auto` or `manual`.") @Nullable String takeIn,
    @Doc("The local time of daily or rarer snapshots.") @Nullable String at,
    @Doc("Freeze the file systems of all guests for each snapshot.") @Nullable Boolean quiesce,
    @Doc("Settings that return to their default.") List<String> unset,
    @Doc("Only check the request, and return its plan.") boolean dryRun,
    @Doc("How long the destinations may be away.") List<String> away) {
  /// Starts a request without options.
  public static ProtectVmGroupBuilder of(List<String> vms) {
    return ProtectVmGroupBuilder.builder().vms(vms);
  }
}
