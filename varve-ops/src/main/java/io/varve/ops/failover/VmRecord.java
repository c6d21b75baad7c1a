// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.api.cluster.RestartSetting;
import io.varve.engine.shared.FirmwareCopy;
import io.varve.engine.shared.PortableVm;
import io.varve.ops.Sha256;
import io.varve.ops.cluster.ClusterView;
import java.util.List;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The cluster's record of one VM. Its definition can run any program, so it is never stored in a
/// pool.
///
/// @param id the VM's permanent ID
/// @param pools the names of its shared pools
/// @param host that keeps the record up to date, and starts the VM
/// @param formerHosts may still have a copy of the VM. Empty once `host` has defined it
/// @param firmware the newest copy of its UEFI variables and TPM state; null if there is none
public record VmRecord(
    UUID id,
    PortableVm vm,
    List<String> pools,
    UUID host,
    List<UUID> formerHosts,
    Settings settings,
    Run run,
    @Nullable FirmwareCopy firmware) {

  /// @param order lower numbers start first
  public record Settings(RestartSetting restart, int order) {
    public static final Settings DEFAULT = new Settings(RestartSetting.POOL, 100);
  }

  /// @param wanted the VM should run
  /// @param boot the boot of its host during which it was last seen running; null if it has been
  ///   seen off since
  /// @param requested an administrator has asked for a restart, whatever the pools' setting
  /// @param failedOn the hosts that have given up on it since it last ran
  /// @param problem why it is not running or not defined
  /// @param saved its host has seen it off while it still owned its disks, as after a managed save
  public record Run(
      boolean wanted,
      @Nullable UUID boot,
      boolean requested,
      List<UUID> failedOn,
      @Nullable String problem,
      boolean saved) {
    public static final Run OFF = new Run(false, null, false, List.of(), null);
    public static final Run SAVED = new Run(false, null, false, List.of(), null, true);

    public Run(
        boolean wanted,
        @Nullable UUID boot,
        boolean requested,
        List<UUID> failedOn,
        @Nullable String problem) {
      this(wanted, boot, requested, failedOn, problem, false);
    }

    /// It should run, and nobody has tried to start it yet.
    public static Run due(boolean requested) {
      return new Run(true, null, requested, List.of(), null);
    }

    public static Run running(@Nullable UUID boot) {
      return new Run(true, boot, false, List.of(), null);
    }

    public Run withBoot(@Nullable UUID other) {
      return new Run(wanted, other, requested, failedOn, problem);
    }

    public Run withProblem(@Nullable String other) {
      return new Run(wanted, boot, requested, failedOn, other, saved);
    }

    public Run failedOn(UUID host) {
      return new Run(wanted, null, requested, plus(failedOn, host), problem);
    }
  }

  /// A VM that is off, with the default settings.
  public static VmRecord of(UUID id, PortableVm vm, List<String> pools, UUID host) {
    return new VmRecord(id, vm, pools, host, List.of(), Settings.DEFAULT, Run.OFF, null);
  }

  private static List<UUID> plus(List<UUID> hosts, UUID host) {
    return Stream.concat(hosts.stream(), Stream.of(host)).distinct().toList();
  }

  public String name() {
    return vm.name();
  }

  /// Identifies its definition, UEFI variables and TPM state.
  public String digest() {
    return digest(vm.definition(), firmware == null ? null : firmware.digest());
  }

  /// @param firmware the digest of a [FirmwareCopy]
  public static String digest(String definition, @Nullable String firmware) {
    return Sha256.hex(firmware + "\n" + definition);
  }

  /// True until its host has defined it.
  public boolean isArriving() {
    return !formerHosts.isEmpty();
  }

  /// True if its host is up, and has seen it running since it booted.
  public boolean isRunning(ClusterView view) {
    UUID boot = run.boot();
    return boot != null && view.find(host).filter(each -> boot.equals(each.bootId())).isPresent();
  }

  /// True if it is started without a command.
  ///
  /// @param poolRestarts tests the name of a pool
  public boolean restarts(Predicate<String> poolRestarts) {
    return switch (settings.restart()) {
      case ON -> true;
      case OFF -> false;
      case POOL -> run.requested() || pools.stream().allMatch(poolRestarts);
    };
  }

  public VmRecord with(Run other) {
    return new VmRecord(id, vm, pools, host, formerHosts, settings, other, firmware);
  }

  public VmRecord with(Settings other) {
    return new VmRecord(id, vm, pools, host, formerHosts, other, run, firmware);
  }

  public VmRecord with(PortableVm definition, List<String> itsPools) {
    return new VmRecord(id, definition, itsPools, host, formerHosts, settings, run, firmware);
  }

  public VmRecord withFirmware(@Nullable FirmwareCopy copy) {
    return new VmRecord(id, vm, pools, host, formerHosts, settings, run, copy);
  }

  /// Why no other host can run it; null if one can.
  public @Nullable String obstacle() {
    return vm.obstacle() == null && vm.tpm() && firmware == null
        ? "the state of its TPM has not been copied from its host"
        : vm.obstacle();
  }

  /// True if another host would start it with default UEFI variables.
  public boolean lacksVariables() {
    return vm.firmware() && firmware == null;
  }

  /// Assigns it to another host, which has yet to define it.
  public VmRecord assignedTo(UUID target) {
    List<UUID> former = plus(formerHosts, host).stream().filter(id -> !id.equals(target)).toList();
    return new VmRecord(id, vm, pools, target, former, settings, run.withBoot(null), firmware);
  }

  /// Records that it is already on another host, as after a migration.
  public VmRecord foundOn(UUID other) {
    return isArriving()
        ? assignedTo(other)
        : new VmRecord(id, vm, pools, other, formerHosts, settings, run, firmware);
  }

  public VmRecord arrived() {
    return new VmRecord(id, vm, pools, host, List.of(), settings, run.withProblem(null), firmware);
  }
}
