// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.AdoptReport;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// Points the definitions of registered VMs at the files that an adoption moves into a pool.
public final class AdoptedVms {
  /// A device that names a file before the adoption.
  ///
  /// @param index of the file in [AdoptReport#files()]
  private record Use(String vm, VmDisk device, int index) {}

  private final VmConnector connector;
  private final VmDisks vmDisks;
  private final List<Use> uses = new ArrayList<>();
  private final List<String> notes = new ArrayList<>();

  /// Call while the files are still in their old places, where paths can be compared.
  ///
  /// @throws RefusedException if a VM would be left with a file that it cannot write to
  public AdoptedVms(VmConnector connector, VmDisks vmDisks, AdoptReport plan) throws IOException {
    this.connector = connector;
    this.vmDisks = vmDisks;
    for (RegisteredVm entry : connector.catalog().all()) {
      if (!entry.hasDefinition()) {
        continue;
      }
      try (VmSession session = connector.hypervisor(entry.name())) {
        for (DiskReference reference : session.vm().references()) {
          find(entry.name(), reference.disk(), plan.files());
        }
      } catch (VmGoneException _) {
        // It has no definition.
      } catch (VmException e) {
        notes.add(
            "VM '%s' cannot be reached, so its definition is not updated: %s"
                .formatted(entry.name(), e.getMessage()));
      }
    }
  }

  private void find(String vm, VmDisk device, List<AdoptReport.File> files) throws IOException {
    for (int i = 0; i < files.size(); i++) {
      AdoptReport.File file = files.get(i);
      if (!Files.exists(device.file()) || !Files.isSameFile(device.file(), file.from())) {
        continue;
      }
      if (file.snapshot() != null && device.writable()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' writes to %s as %s, and that file would become a snapshot"
                .formatted(vm, device.file(), device.device()),
            "Change the VM's definition to the top of the chain first, or adopt with --copy.");
      }
      uses.add(new Use(vm, device, i));
    }
  }

  /// The report with the VMs that use its files. If it is done, their definitions are updated.
  ///
  /// @throws StoreException if a definition could not be updated; the others were
  public AdoptReport follow(AdoptReport report) throws IOException {
    List<String> vms = uses.stream().map(Use::vm).distinct().toList();
    List<String> failures = new ArrayList<>();
    for (String vm : report.done() ? vms : List.<String>of()) {
      List<NewLayer> layers = new ArrayList<>();
      for (Use use : uses.stream().filter(each -> each.vm().equals(vm)).distinct().toList()) {
        Path file = report.files().get(use.index()).to();
        layers.add(new NewLayer(use.device(), file, PoolDirectory.layerOf(file).orElseThrow()));
      }
      try (VmSession session = connector.hypervisor(vm)) {
        session.vm().moved(layers);
        vmDisks.recordDisks(vmDisks.read(session));
      } catch (VmException e) {
        layers.forEach(layer ->
            failures.add(
                "%s of VM '%s' must be set to %s (%s)"
                    .formatted(layer.disk().device(), vm, layer.file(), e.getMessage())));
      }
    }
    if (!failures.isEmpty()) {
      throw new StoreException(
          ProblemCode.VM_REFUSED,
          "the files were adopted, but " + String.join("; ", failures),
          "Change the definition with virsh edit before you start the VM.");
    }
    List<String> all = Stream.concat(report.notes().stream(), notes.stream()).toList();
    return new AdoptReport(report.pool(), report.files(), all, report.done(), vms);
  }
}
