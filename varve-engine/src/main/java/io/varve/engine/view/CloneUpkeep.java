// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.VarveException;
import io.varve.engine.model.VmResetSpec;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// The operations on clones that only Varve's own commands need. Thread-safe.
public interface CloneUpkeep {
  /// Like [io.varve.engine.CloneLifecycle#reset].
  ///
  /// @param preparations creates one from its [VmTemplates.Preparation#settings]
  VmResetOutcome reset(
      String vm,
      VmResetSpec spec,
      boolean dryRun,
      Function<String, VmTemplates.Preparation> preparations);

  /// Starts unchanged clones from the memory of their snapshot, each with its own identity.
  ///
  /// @return the failures, by clone. Such a clone is off or disconnected
  SequencedMap<String, VarveException> resume(List<String> clones);

  /// Like [io.varve.engine.CloneLifecycle#awaitAddresses].
  ///
  /// @param resumed its agent answers from the start, so a connected guest needs an address
  List<String> awaitAddresses(String vm, Duration timeout, boolean resumed);

  /// Refuses a libvirt domain whose clones could not resume its present memory.
  ///
  /// @param network see [io.varve.engine.model.VmCloneSpec#network]
  void requireResumable(String vm, String address, int count, @Nullable String network);

  /// Sets the links of an exact copy down that has never run, if its original is on its network.
  void isolate(String vm);

  /// Makes a snapshot that was taken for clones go with the last of them.
  void dedicate(String vm, String snapshot);

  /// Deletes the snapshots that were taken for clones, and have none left. A failure is a warning.
  ///
  /// @return the queued merges
  List<UUID> deleteUnusedSnapshots();

  /// When a clone expires; empty for any other VM.
  Optional<Instant> expiry(String vm);

  /// The addresses of the writable disks that a clone has gained since its creation.
  List<String> addedDisks(String vm);
}
