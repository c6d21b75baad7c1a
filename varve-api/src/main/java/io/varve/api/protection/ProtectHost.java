// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.AdminOnly;
import io.varve.api.Buildable;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc(
    "Stores a rule that protects all present and future domains, without moving a disk. Settings"
        + " that are left out stay as they are.")
@Buildable
public record ProtectHost(
    @AdminOnly
        @Doc(
            "The URI of the libvirt connection; by default `qemu:///system`, or else that of"
                + " virsh.")
        @Nullable String libvirt,
    @Doc("Patterns of domain names to leave out, such as `test-*`; `none` removes them.")
        List<String> except,
    @Doc("The retention, such as `7d` or `24h,7d,4w`; required the first time.")
        @Nullable String keep,
    @Doc("All destinations, each `POOL`, `HOST:POOL` or `repo::NAME`; `none` ends replication.")
        List<String> to,
    @Doc("The retention at the destinations, or `all`, or `unset`.") @Nullable String destKeep,
    @Doc("The interval of boot tests, such as `1w`, or `never`.") @Nullable String testBoot,
    @Doc("A regular expression that a boot test waits for on the serial console.")
        @Nullable String pattern,
    @Doc("The pool for new mirrors; may be left out if there is only one, or with `direct` none.")
        @Nullable String pool,
    @Doc("The local time of daily or rarer snapshots, such as `02:00`.") @Nullable String at,
    @Doc("Freeze the file systems through the guest agent for each snapshot.")
        @Nullable Boolean quiesce,
    @Doc(
            "Read only the changes of disks that stay in place. libvirt then marks a running domain"
                + " as tainted.")
        @Nullable Boolean bitmaps,
    @Doc("Accept unencrypted mirrors of encrypted disks.") boolean plainMirror,
    @Doc("Only check the request, and return its plan.") boolean dryRun,
    @Doc("Settings to remove from the rule, such as `at`, `dest-keep` or `except`.")
        List<String> unset,
    @Doc(
            "How long the destinations may be away, each `TIME` for all of them or"
                + " `DESTINATION=TIME` for one, such as `14d`; `none` permits no absence.")
        List<String> away,
    @Doc(
            "Back up the disks in place straight to the repositories in `to`, without mirrors. It"
                + " turns `bitmaps` on, unless that is false.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Boolean direct,
    @Doc(
            "With `direct`: the user has confirmed the plan's list of snapshots that only the"
                + " mirrors have, so their data may be deleted.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Boolean freeMirrors) {
  /// Starts a request without options.
  public static ProtectHostBuilder of() {
    return ProtectHostBuilder.builder();
  }
}
