// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Placement;
import io.varve.api.system.SystemRequest;
import java.util.List;

/// The operations that protect VMs.
public final class ProtectionOperations {
  /// It may register a VM, run ssh and enable a systemd unit.
  public static final Operation<ProtectVm, ProtectionReport> PROTECT =
      Operation.post("protectVm", "/protections", ProtectVm.class)
          .requires(Permission.ADMINISTER, "Sets up snapshots, replication and boot tests of a VM")
          .runs(Placement.OWNER)
          .registersVm()
          .returns(ProtectionReport.class);

  public static final Operation<ProtectVmGroup, GroupProtection> PROTECT_GROUP =
      Operation.post("protectVmGroup", "/vm-group/protection", ProtectVmGroup.class)
          .requires(Permission.ADMINISTER, "Protects several VMs with snapshots at one instant")
          .runs(Placement.OWNER)
          .registersVm()
          .returns(GroupProtection.class);

  public static final Operation<UnprotectVm, ProtectionReport> UNPROTECT =
      Operation.delete("unprotectVm", "/protections/{vm}", UnprotectVm.class)
          .requires(Permission.ADMINISTER, "Ends the protection of a VM, and keeps its data")
          .runs(Placement.OWNER)
          .returns(ProtectionReport.class);

  public static final Operation<ProtectHost, HostProtection> PROTECT_HOST =
      Operation.post("protectHost", "/host-protection", ProtectHost.class)
          .requires(Permission.ADMINISTER, "Protects all present and future libvirt domains")
          .runs(Placement.LOCAL)
          .returns(HostProtection.class);

  public static final Operation<UnprotectHost, HostProtection> UNPROTECT_HOST =
      Operation.delete("unprotectHost", "/host-protection", UnprotectHost.class)
          .requires(Permission.ADMINISTER, "Removes the rule for all domains, and keeps their data")
          .runs(Placement.LOCAL)
          .returns(HostProtection.class);

  public static final Operation<BackUpHost, HostBackup> BACK_UP_HOST =
      Operation.post("backUpHost", "/host-backups", BackUpHost.class)
          .requires(Permission.ADMINISTER, "Backs up all VMs of the rule for all domains now")
          .runs(Placement.LOCAL)
          .returns(HostBackup.class);

  public static final Operation<ShowPolicy, VmPolicy> SHOW_POLICY =
      Operation.get("showPolicy", "/protections/{vm}", ShowPolicy.class)
          .requires(Permission.ADMINISTER, "Shows the settings of a VM's protection")
          .runs(Placement.LOCAL)
          .returns(VmPolicy.class);

  public static final Operation<ListHostRules, List<HostRule>> LIST_RULES =
      Operation.get("listHostRules", "/host-protection", ListHostRules.class)
          .requires(Permission.ADMINISTER, "Lists the rules for all domains, with their VMs")
          .runs(Placement.LOCAL)
          .returnsList(HostRule.class);

  public static final Operation<SystemRequest, Status> STATUS =
      Operation.get("showStatus", "/status", SystemRequest.class)
          .requires(Permission.VIEW, "Reports whether everything that was set up is happening")
          .runs(Placement.LOCAL)
          .returns(Status.class);

  /// The domains belong to no pool, so a token that is limited to pools must not see them.
  public static final Operation<SystemRequest, List<Domain>> LIST_DOMAINS =
      Operation.get("listDomains", "/domains", SystemRequest.class)
          .requires(Permission.ADMINISTER, "Lists the libvirt domains that are not registered")
          .runs(Placement.LOCAL)
          .returnsList(Domain.class);

  private ProtectionOperations() {}
}
