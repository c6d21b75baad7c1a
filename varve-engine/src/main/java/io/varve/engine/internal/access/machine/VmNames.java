// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.text.Names;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmDirectory.Ambiguity;
import io.varve.engine.view.VmDirectory.DueRename;
import io.varve.engine.view.VmDirectory.DueRename.Cause;
import io.varve.engine.view.VmDirectory.NameCheck;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// The names of VMs in Varve, and how they relate to those of their domains.
///
/// | situation | result |
/// |---|---|
/// | its domain is renamed | the VM gets that name once it is free, unless it has a label |
/// | the domain is gone, and another one has the VM's name | the VM becomes `NAME-deleted` |
/// | another domain has the name of a VM that keeps it | the name is ambiguous |
///
/// A VM in a shared pool keeps its name, because the other hosts use it. So does a VM with mirrors
/// whose domain is gone, because the new domain may still continue its history.
public final class VmNames {
  private final Context context;
  private final VmConnector connector;
  private final VmCatalog catalog;
  private final VmConnections connections;

  public VmNames(Context context, VmConnector connector) {
    this.context = context;
    this.connector = connector;
    this.catalog = connector.catalog();
    this.connections = new VmConnections(context);
  }

  /// The name that a VM gets from its domain.
  public static String of(String domain) {
    return Names.isValid(domain) ? domain : FreeNames.derive(domain, new HashSet<>());
  }

  private static String hypervisor(RegisteredVm vm) {
    return VmConnector.addressBeside(vm.guestAddress(), "*");
  }

  /// See [VmDirectory#checkNames].
  public NameCheck check(List<String> near, Set<UUID> skipped) throws IOException {
    List<RegisteredVm> all = catalog.all();
    List<RegisteredVm> named = all.stream().filter(vm -> near.contains(vm.name())).toList();
    List<RegisteredVm> wanted = !near.isEmpty() && named.size() == near.size() ? named : all;

    Map<String, DueRename> due = new LinkedHashMap<>();
    List<Ambiguity> ambiguous = new ArrayList<>();
    for (String hypervisor :
        wanted.stream().filter(VmNames::hasDomain).map(VmNames::hypervisor).distinct().toList()) {
      try {
        List<VmIdentity> domains = VmConnector.identities(hypervisor);
        for (RegisteredVm vm : all) {
          if (hasDomain(vm) && hypervisor(vm).equals(hypervisor) && catalog.isVisible(vm.name())) {
            compare(vm, domains, due, ambiguous);
          }
        }
      } catch (VmException _) {
        // A request that needs this hypervisor reports the failure itself.
      }
    }
    due.values().removeIf(each -> skipped.contains(each.vm()));
    return new NameCheck(next(due), ambiguous);
  }

  private static boolean hasDomain(RegisteredVm vm) {
    return vm.id() != null && vm.hasDefinition();
  }

  private void compare(
      RegisteredVm vm,
      List<VmIdentity> domains,
      Map<String, DueRename> due,
      List<Ambiguity> ambiguous)
      throws IOException {
    String name = vm.name();
    VmIdentity own = find(domains, each -> each.id().equals(vm.id()));
    VmIdentity namesake = find(domains, each -> each.name().equals(name));
    if (own == null) {
      if (namesake == null && DomainName.isUsedBy(vm)) {
        namesake = find(domains, each -> isAt(vm, each.name()));
      }
      if (namesake == null) {
        return;
      }
      own = successor(vm);
    }
    connector.identify(vm, own);

    UUID id = vm.vmId();
    String suggestion = own == null ? free(name, "-deleted", domains) : of(own.name());
    boolean follows = connections.find(name).filter(VmConnection::follows).isPresent();
    if (id != null
        && (own == null ? !vm.isMirrored() : follows && !suggestion.equals(name))
        && !isShared(vm)) {
      Cause cause = own == null ? Cause.DOMAIN_REPLACED : Cause.DOMAIN_RENAMED;
      due.put(name, new DueRename(id, name, suggestion, cause));
    }
    if (namesake != null && !namesake.equals(own)) {
      ambiguous.add(
          new Ambiguity(name, own == null ? null : own.name(), namesake.id(), suggestion));
    }
  }

  private static boolean isAt(RegisteredVm vm, String domain) {
    return VmConnector.addressBeside(vm.guestAddress(), domain).equals(vm.guestAddress());
  }

  private static @Nullable VmIdentity find(List<VmIdentity> domains, Predicate<VmIdentity> test) {
    return domains.stream().filter(test).findFirst().orElse(null);
  }

  /// The domain that has the disks of a VM whose UUID is gone.
  private @Nullable VmIdentity successor(RegisteredVm vm) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      return session.vm().identity();
    } catch (VmGoneException _) {
      return null;
    }
  }

  private boolean isShared(RegisteredVm vm) throws IOException {
    return catalog.record(vm.name()).pools().stream()
        .anyMatch(pool -> ClusterRow.isShared(context, new PoolDirectory(pool)));
  }

  /// The first rename whose name is free, or else one that opens a cycle.
  private @Nullable DueRename next(Map<String, DueRename> due) throws IOException {
    for (DueRename each : due.values()) {
      if (isFree(each.newName())) {
        return each;
      }
    }
    for (DueRename each : due.values()) {
      DueRename holder = due.get(each.newName());
      for (int i = 0; i < due.size() && holder != null; i++) {
        if (holder.equals(each)) {
          String temporary = free(each.name(), "-renaming", List.of());
          return new DueRename(each.vm(), each.name(), temporary, Cause.SWAP);
        }
        holder = due.get(holder.newName());
      }
    }
    return null;
  }

  private String free(String name, String suffix, List<VmIdentity> domains) throws IOException {
    for (int i = 1; ; i++) {
      String candidate = Names.withSuffix(name, i == 1 ? suffix : suffix + "-" + i);
      if (isFree(candidate) && find(domains, each -> each.name().equals(candidate)) == null) {
        return candidate;
      }
    }
  }

  private boolean isFree(String name) throws IOException {
    if (connections.find(name).isPresent()) {
      return false;
    }
    VmRecord record = catalog.unconnected().get(name);
    return record == null || record.isRemoved();
  }

  public void requireFree(String name) throws IOException {
    if (!isFree(name)) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS,
          "the name '" + name + "' belongs to a VM, or to the schedule of a removed one",
          "Choose another name.");
    }
  }

  /// Sets the name under which `vm define` creates the domain of a VM that has none.
  public void setMissingDomain(RegisteredVm vm, String domain) throws IOException {
    String id = vm.id();
    if (id != null && !isAt(vm, domain)) {
      separateFirmware(vm, domain);
      catalog.identify(vm.name(), id, VmConnector.addressBeside(vm.guestAddress(), domain));
    }
  }

  /// libvirt derives the path of the UEFI variables from the domain's name. A revert writes to the
  /// recorded paths, which must therefore not be those of a domain that has the former name.
  private void separateFirmware(RegisteredVm vm, String domain) throws IOException {
    String former = DomainName.of(vm);
    List<FirmwareStore> foreign = List.of();
    boolean taken = VmConnector.isTaken(vm.guestAddress());
    if (taken) {
      try (VmSession namesake = VmConnector.hypervisor(vm.name(), vm.guestAddress())) {
        foreign = namesake.vm().firmware();
      }
    }

    List<VmFile> files = new ArrayList<>();
    for (VmFile file : catalog.paths().recordedFiles(vm.name())) {
      String name = String.valueOf(file.file().getFileName());
      boolean derived = name.startsWith(former + "_") || name.startsWith(former + ".");
      boolean shared =
          foreign.stream()
              .anyMatch(store -> store.placeOf(file.name()).equals(Optional.of(file.file())));
      if (FirmwareStore.Kind.UEFI.includes(file.name()) && (derived || shared)) {
        Path own =
            file.file()
                .resolveSibling(domain + (derived ? name.substring(former.length()) : "_" + name));
        if (!taken && Files.exists(file.file())) {
          AtomicFile.of(file.file()).renameTo(String.valueOf(own.getFileName()));
        }
        files.add(new VmFile(file.name(), own));
      } else if (!shared) {
        files.add(file);
      }
    }
    catalog.paths().recordFiles(vm.name(), files);
  }

  /// Renames a connected VM. Renaming the connection commits it; after a crash before that, only
  /// other homes see the new name.
  public void rename(String name, String newName) throws IOException {
    requireFree(newName);
    VmRecord record = catalog.record(name);
    if (record.newest() != null) {
      new VmRows(context).writeName(record, newName);
    }
    context.step("vm-record", "rename");
    connections.rename(name, newName);
  }
}
