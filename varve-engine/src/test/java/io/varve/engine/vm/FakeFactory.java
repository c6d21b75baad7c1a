// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.VmCloneChange;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;

/// Redefines and starts an existing [FakeVm].
record FakeFactory(FakeVm vm) implements VmFactory {
  @Override
  public List<VmCloneChange> preview(NewVm definition) {
    return List.of();
  }

  @Override
  public List<VmCloneChange> define(NewVm definition) {
    definition.disks().forEach(vm::define);
    vm.tell("define");
    return List.of();
  }

  @Override
  public Optional<List<VmDisk>> drives(String definition) {
    return vm.comparesDefinitions ? Optional.of(List.of()) : Optional.empty();
  }

  @Override
  public VmReversion.Preview previewRevert(VmReversion next) {
    return new VmReversion.Preview(
        vm.comparesDefinitions && !vm.definedFiles().equals(next.snapshot().disks()),
        List.of(),
        List.of());
  }

  @Override
  public List<VmCloneChange> revert(VmReversion next) {
    vm.definedFiles().clear();
    new TreeMap<>(next.snapshot().disks()).forEach(vm::define);
    vm.tell("define");
    return List.of();
  }

  @Override
  public void start() throws VmException {
    vm.start();
  }

  @Override
  public Summary summarize(String definition) {
    throw new UnsupportedOperationException();
  }

  @Override
  public void enableAutostart() {
    throw new UnsupportedOperationException();
  }

  @Override
  public void definePausing(NewVm definition) {
    throw new UnsupportedOperationException();
  }

  @Override
  public void resetErrorPolicy(NewVm definition) {
    throw new UnsupportedOperationException();
  }

  @Override
  public void resumeAfterDiskError() {
    throw new UnsupportedOperationException();
  }

  @Override
  public void grantAccess(Path socket) {
    throw new UnsupportedOperationException();
  }

  @Override
  public BootTest.Result boot(NewVm definition, BootTest test) {
    throw new UnsupportedOperationException();
  }
}
