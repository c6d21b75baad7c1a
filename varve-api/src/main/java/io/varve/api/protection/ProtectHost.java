// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc(
    "Stores a rule that protects all present and future domains, without moving a disk. Settings"
        + " that are left out stay as they are.")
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
  public static Builder of() {
    return new Builder();
  }

  /// Sets the fields of a request by their names.
  public static final class Builder {
    private @Nullable String libvirt;
    private List<String> except = List.of();
    private @Nullable String keep;
    private List<String> to = List.of();
    private @Nullable String destKeep;
    private @Nullable String testBoot;
    private @Nullable String pattern;
    private @Nullable String pool;
    private @Nullable String at;
    private @Nullable Boolean quiesce;
    private @Nullable Boolean bitmaps;
    private boolean plainMirror;
    private @Nullable Boolean direct;
    private @Nullable Boolean freeMirrors;
    private boolean dryRun;
    private List<String> unset = List.of();
    private List<String> away = List.of();

    private Builder() {}

    public Builder libvirt(@Nullable String value) {
      libvirt = value;
      return this;
    }

    public Builder except(List<String> value) {
      except = value;
      return this;
    }

    public Builder keep(@Nullable String value) {
      keep = value;
      return this;
    }

    public Builder to(List<String> value) {
      to = value;
      return this;
    }

    public Builder destKeep(@Nullable String value) {
      destKeep = value;
      return this;
    }

    public Builder testBoot(@Nullable String value) {
      testBoot = value;
      return this;
    }

    public Builder pattern(@Nullable String value) {
      pattern = value;
      return this;
    }

    public Builder pool(@Nullable String value) {
      pool = value;
      return this;
    }

    public Builder at(@Nullable String value) {
      at = value;
      return this;
    }

    public Builder quiesce(@Nullable Boolean value) {
      quiesce = value;
      return this;
    }

    public Builder bitmaps(@Nullable Boolean value) {
      bitmaps = value;
      return this;
    }

    public Builder plainMirror(boolean value) {
      plainMirror = value;
      return this;
    }

    public Builder dryRun(boolean value) {
      dryRun = value;
      return this;
    }

    public Builder unset(List<String> value) {
      unset = value;
      return this;
    }

    public Builder away(List<String> value) {
      away = value;
      return this;
    }

    public Builder direct(@Nullable Boolean value) {
      direct = value;
      return this;
    }

    public Builder freeMirrors(@Nullable Boolean value) {
      freeMirrors = value;
      return this;
    }

    public ProtectHost build() {
      return new ProtectHost(
          libvirt,
          except,
          keep,
          to,
          destKeep,
          testBoot,
          pattern,
          pool,
          at,
          quiesce,
          bitmaps,
          plainMirror,
          dryRun,
          unset,
          away,
          direct,
          freeMirrors);
    }
  }
}
