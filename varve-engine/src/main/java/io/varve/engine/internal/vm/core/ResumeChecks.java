// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.HostMemory;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.model.VmCloneSpec;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Refuses clones that could not resume, before any of them is created.
final class ResumeChecks {

  static final String BOOT = "Omit --resume, and the clone boots.";

  private ResumeChecks() {}

  /// For a snapshot that is yet to be taken.
  static void requireForGuest(String vm, String address, int count, @Nullable String network)
      throws IOException {
    try (VmSession session = VmConnector.hypervisor(vm, address)) {
      if (session.vm().stored() == null) {
        throw needsLibvirt(vm);
      }
      if (session.vm().state() == VmState.OFF) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' is off, so it has no memory for a clone to resume".formatted(vm),
            "Start it, or name a snapshot that was taken with --memory.");
      }
      require(address, session.vm().definition(), null, count, network);
    }
  }

  static void requireForSnapshot(
      Context context,
      CloneOriginal original,
      String snapshot,
      @Nullable SavedVmState state,
      int count,
      @Nullable String network)
      throws IOException {
    String vm = original.entry().name();
    if (state == null || state.memory() == null) {
      throw noMemory(snapshot);
    }
    if (original.definition() == null) {
      throw needsLibvirt(vm);
    }
    if (!original.warnings().isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s@%s lacks a disk that its memory needs".formatted(vm, snapshot),
          BOOT);
    }
    SavedMemory memory = VmRevert.memory(vm, state);
    new KnownDamage(context).requireIntact(original.inPools(), List.of(memory.file()));
    require(original.entry().guestAddress(), memory.definition(), memory.file(), count, network);
  }

  private static void require(
      String address, String definition, @Nullable Path memory, int count, @Nullable String network)
      throws IOException {
    VmFactory factory = VmConnector.factory(address);
    factory
        .memoryClone()
        .requirePossible(definition, memory, VmCloneSpec.NO_NETWORK.equals(network));
    requireMemory(count, factory.memoryBytes(definition));
  }

  /// A guest that boots claims its memory gradually, and a resumed one at once.
  static void requireMemory(int guests, long bytesEach) throws IOException {
    long available = HostMemory.available();
    if (guests * bytesEach > available) {
      throw new RefusedException(
          ProblemCode.OUT_OF_MEMORY,
          "resuming needs %d x %d MiB of memory, and the host has %d MiB available"
              .formatted(guests, bytesEach >> 20, available >> 20),
          available < bytesEach
              ? "Stop another VM."
              : "Use --count %d, or stop other VMs.".formatted(available / bytesEach));
    }
  }

  static RefusedException noMemory(String snapshot) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "no memory was saved with @" + snapshot,
        "Use a snapshot that was taken with --memory, or omit --resume.");
  }

  static RefusedException needsLibvirt(String vm) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '%s' is not defined in libvirt, so Varve cannot start a clone of it".formatted(vm),
        "Omit --resume. If it has no network, see 'varve vm resume --help'.");
  }
}
