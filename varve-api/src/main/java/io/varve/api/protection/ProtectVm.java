// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.AdminOnly;
import io.varve.api.Buildable;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Protects a VM. Settings that are left out stay as they are.")
@Buildable
public record ProtectVm(
    @AdminOnly @Doc("A registered VM, or a libvirt domain as `NAME` or `URI#NAME`.") String vm,
    @Doc("The retention, such as `7d` or `24h,7d,4w`; required the first time.")
        @Nullable String keep,
    @Doc(
            "All destinations of its replicas, each `POOL`, `HOST:POOL` or `repo::NAME`;"
                + " `none` ends replication.")
        List<String> to,
    @Doc("The interval of boot tests, such as `1w`, or `never`.") @Nullable String testBoot,
    @Doc(
            "A regular expression that a boot test waits for on the serial console, instead of the"
                + " guest agent.")
        @Nullable String pattern,
    @Doc(
            "The pool for its disks that are in none; may be left out for a new VM if there is only"
                + " one.")
        @Nullable String pool,
    @Doc(
            "Devices whose present disks are left out from now on, such as `vdb`; `none` ends the"
                + " earlier exclusions.")
        List<String> exclude,
    @Doc("Only check the request, and return its plan.") boolean dryRun,
    @Doc(
            "The retention at its destinations, such as `24h,30d,12mo`; `all` deletes nothing"
                + " there, and `unset` leaves each its own rule.")
        @Nullable String destKeep,
    @Doc("`auto` lets upkeep take in the snapshots that libvirt takes; `manual` does not.")
        @Nullable String takeIn,
    @Doc("Leave its disks where they are, and keep mirrors of them in the pool.")
        boolean leaveDisks,
    @Doc("The local time of daily or rarer snapshots, such as `02:00`.") @Nullable String at,
    @Doc("Freeze the file systems through the guest agent for each snapshot.")
        @Nullable Boolean quiesce,
    @Doc(
            "Read only the changes of disks that stay in place. libvirt then marks a running domain"
                + " as tainted.")
        @Nullable Boolean bitmaps,
    @Doc("Accept unencrypted mirrors of encrypted disks.") boolean plainMirror,
    @Doc(
            "Settings that return to the rule for all domains, or else to their default, such as"
                + " `at` or `dest-keep`. `all` stands for those that a rule can have.")
        List<String> unset,
    @Doc("The addresses of disks whose removal from the VM is intended. Takes no other setting.")
        List<String> forgetDisk,
    @Doc(
            "How long its destinations may be away, each `TIME` for all of them or"
                + " `DESTINATION=TIME` for one, such as `14d`; `none` permits no absence.")
        List<String> away,
    @Doc(
            "Back up the disks in place straight to the repositories in `to`, without mirrors. It"
                + " turns `bitmaps` on, unless that is false.")
        @Nullable Boolean direct,
    @Doc(
            "With `direct`: the user has confirmed the plan's list of snapshots that only the"
                + " mirrors have, so their data may be deleted.")
        @Nullable Boolean freeMirrors) {
  /// Starts a request that changes no setting.
  public static ProtectVmBuilder of(String vm) {
    return ProtectVmBuilder.builder().vm(vm);
  }

  public ProtectVmBuilder toBuilder() {
    return ProtectVmBuilder.builder(this);
  }
}
