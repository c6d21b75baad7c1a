// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc(
    "Gives several VMs the same protection, and takes their scheduled snapshots at one instant. The"
        + " settings are those of one VM.")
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
  public static Builder of(List<String> vms) {
    return new Builder(vms);
  }

  /// Sets the fields of a request by their names.
  public static final class Builder {
    private final List<String> vms;
    private @Nullable String keep;
    private List<String> to = List.of();
    private @Nullable String destKeep;
    private @Nullable String testBoot;
    private @Nullable String pattern;
    private @Nullable String pool;
    private @Nullable String takeIn;
    private @Nullable String at;
    private @Nullable Boolean quiesce;
    private List<String> unset = List.of();
    private boolean dryRun;
    private List<String> away = List.of();

    private Builder(List<String> vms) {
      this.vms = vms;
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

    public Builder takeIn(@Nullable String value) {
      takeIn = value;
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

    public Builder unset(List<String> value) {
      unset = value;
      return this;
    }

    public Builder dryRun(boolean value) {
      dryRun = value;
      return this;
    }

    public Builder away(List<String> value) {
      away = value;
      return this;
    }

    public ProtectVmGroup build() {
      return new ProtectVmGroup(
          vms, keep, to, destKeep, testBoot, pattern, pool, takeIn, at, quiesce, unset, dryRun,
          away);
    }
  }
}
