// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.serve;

import io.varve.engine.VarveException;
import io.varve.engine.internal.access.attach.AttachmentStore;
import io.varve.engine.internal.access.attach.IoModeRow;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.HeldDisk;
import io.varve.engine.serve.IoMode;
import io.varve.image.chain.Chain;
import io.varve.image.chain.NextLayer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A disk that the server has open. It compares its chain with the metadata log to detect layers
/// that another process has merged.
final class HeldDiskImpl implements HeldDisk {
  private final Context context;

  private final ResolvedDisk found;
  private final Sources.Opened opened;
  private final AttachmentStore.@Nullable Claimed claimed;
  private final Runnable closed;
  private final DiskRecovery recovery;

  /// Newest first, the active one included. Guarded by this.
  private List<Held> layers;

  private record Held(UUID layer, Path file) {}

  /// @param closed called once the files are closed
  HeldDiskImpl(
      Context context,
      ResolvedDisk found,
      Sources.Opened opened,
      AttachmentStore.@Nullable Claimed claimed,
      Runnable closed) {
    this.claimed = claimed;
    this.context = context;

    this.found = found;
    this.opened = opened;
    this.closed = closed;
    this.layers = chainOf(Layers.active(context, found.disk()).id());
    opened.follow();
    this.recovery = recoveryOrClose();
  }

  private DiskRecovery recoveryOrClose() {
    try {
      return Problems.guard(() -> DiskRecovery.of(context, found, opened.chain()));
    } catch (VarveException e) {
      close();
      throw e;
    }
  }

  ResolvedDisk found() {
    return found;
  }

  Sources.Opened opened() {
    return opened;
  }

  private List<Held> chainOf(UUID top) {
    return context.read(tx ->
        tx.layer(top)
            .map(row ->
                Layers.chain(tx, row).stream()
                    .map(each -> new Held(each.id(), found.poolDir().file(each)))
                    .toList())
            .orElse(List.of()));
  }

  @Override
  public UUID disk() {
    return found.disk().id();
  }

  @Override
  public @Nullable Attachment attachment() {
    return claimed == null ? null : claimed.attachment();
  }

  @Override
  public boolean isResumed() {
    return claimed != null && !claimed.created();
  }

  @Override
  public Chain chain() {
    return opened.chain();
  }

  @Override
  public boolean lacksDirectIo() {
    return !chain().directIo()
        && IoModeRow.of(context, found.poolDir().row().id(), disk()).effective() == IoMode.DIRECT;
  }

  @Override
  public synchronized Path file() {
    return layers.getFirst().file;
  }

  @Override
  public Next next(Path overlay, UUID layer) throws IOException {
    NextLayer next = chain().openNext(overlay);
    return new Next() {
      @Override
      public void begin() throws IOException {
        next.putOnTop();
        grown(new Held(layer, overlay));
      }

      @Override
      public void settle() throws IOException {
        opened.grown(layer);
        next.settle();
      }

      @Override
      public void close() throws IOException {
        next.close();
      }
    };
  }

  private synchronized void grown(Held next) {
    List<Held> now = new ArrayList<>(layers);
    now.addFirst(next);
    layers = now;
  }

  /// A merge keeps the ID of its top layer, so each missing layer was merged into the nearest
  /// remaining one above it.
  @Override
  public synchronized boolean lookAgain() throws IOException {
    List<Held> now = Problems.guard(() -> chainOf(layers.getFirst().layer));
    Set<Held> there = new HashSet<>(now);
    if (now.isEmpty() || there.containsAll(layers)) {
      return false;
    }
    Held into = layers.getFirst();
    List<Path> gone = new ArrayList<>();
    for (Held each : layers) {
      if (there.contains(each)) {
        switchFiles(gone, into.file);
        into = each;
        gone.clear();
      } else {
        gone.add(each.file);
      }
    }
    switchFiles(gone, into.file);
    layers = now;
    return true;
  }

  private void switchFiles(List<Path> gone, Path into) throws IOException {
    try {
      if (!gone.isEmpty()) {
        chain().layersReplaced(gone, into);
      }
    } catch (IllegalArgumentException _) {
      // The merge ran in this engine and has already updated the chain.
    }
  }

  @Override
  public Recovery recovery() {
    return recovery.outcome();
  }

  @Override
  public List<String> recoveryNotes() {
    return recovery.notes();
  }

  @Override
  public void acknowledgeLoss() {
    recovery.acknowledge(context, found);
  }

  @Override
  public void close() {
    Problems.guard(() -> {
      opened.close();
      return true;
    });
    closed.run();
  }
}
