// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/// Moves the VM states of a family with it. A state is stored in the pool of its first disk, and
/// records the pool of each disk. Every method is idempotent.
///
/// @param disks the ids of the family's disks
record StateMove(Context context, PoolDirectory from, Fence to, Set<UUID> disks) {
  private StateFolder source() {
    return StateFolder.of(context, from);
  }

  private StateFolder target() {
    return StateFolder.of(context, to.poolDir());
  }

  private List<SavedVmState> moving() throws IOException {
    return source().startingWith(disks);
  }

  private StateRecord moved(SavedVmState state) {
    return state.record().withPool(disks, to.poolDir().row().id());
  }

  void copy() throws IOException {
    for (SavedVmState state : moving()) {
      Map<String, StateFolder.Content> contents = new LinkedHashMap<>();
      state.contents().forEach((name, file) -> contents.put(name, out -> send(file, out)));
      target().discard(state.record().id());
      target().install(to, moved(state), contents, state.missingDisks(), state.isReceived());
      // QEMU reads the memory.
      Path copy = target().root().resolve(state.folder().getFileName());
      Ownership owner = Ownership.of(state.folder());
      for (Path file : LayerFiles.list(copy)) {
        owner.giveOwnerTo(file);
      }
      owner.giveOwnerTo(copy);
    }
  }

  private static void send(Path file, OutputStream out) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      in.transferTo(out);
    }
  }

  void undo() throws IOException {
    for (SavedVmState state : moving()) {
      target().discard(state.record().id());
    }
  }

  /// Deletes the originals, and updates the states that start with another disk.
  void complete() throws IOException {
    for (SavedVmState state : moving()) {
      source().discard(state.record().id());
    }
    for (PoolRow pool : context.presentPools()) {
      StateFolder folder = StateFolder.of(context, new PoolDirectory(pool));
      for (SavedVmState state : folder.all()) {
        if (!moved(state).equals(state.record())) {
          folder.update(moved(state));
        }
      }
    }
  }
}
