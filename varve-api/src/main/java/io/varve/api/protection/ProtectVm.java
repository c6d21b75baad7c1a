// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Protects a VM. Settings that are left out stay as they are.")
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
    @Doc("Devices to leave out of the pool and of boot tests, such as `vdb`.") List<String> exclude,
    @Doc("Only check the request, and return its plan.") boolean dryRun,
    @Doc(
            "The retention at its destinations, such as `24h,30d,12m`; `all` deletes nothing there,"
                + " and `unset` leaves each its own rule.")
        @Nullable String destKeep,
    @Doc("`auto` lets upkeep take in the snapshots that libvirt takes; `manual` does not.")
        @Nullable String takeIn,
    @Doc("Leave its disks where they are, and keep mirrors of them in the pool.")
        boolean leaveDisks,
    @Doc("The local time of daily or rarer snapshots, such as `02:00`.") @Nullable String at,
    @Doc("Freeze the file systems through the guest agent for each snapshot.")
        @Nullable Boolean quiesce,
    @Doc(
            "Read only the changes of qcow2 disks that stay in place. A bitmap can break the revert"
                + " of an internal snapshot.")
        @Nullable Boolean bitmaps,
    @Doc("Accept unencrypted mirrors of encrypted disks.") boolean plainMirror) {
  public ProtectVm(
      String vm,
      @Nullable String keep,
      List<String> to,
      @Nullable String testBoot,
      @Nullable String pattern,
      @Nullable String pool,
      List<String> exclude,
      boolean dryRun,
      @Nullable String destKeep) {
    this(
        vm, keep, to, testBoot, pattern, pool, exclude, dryRun, destKeep, null, false, null, null,
        null, false);
  }

  public ProtectVm(
      String vm,
      @Nullable String keep,
      List<String> to,
      @Nullable String testBoot,
      @Nullable String pattern,
      @Nullable String pool,
      List<String> exclude,
      boolean dryRun) {
    this(vm, keep, to, testBoot, pattern, pool, exclude, dryRun, null);
  }
}
