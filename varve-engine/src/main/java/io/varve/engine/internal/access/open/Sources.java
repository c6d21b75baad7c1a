// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.open;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.ImageInUseException;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Opens a disk, a storage snapshot or a compute snapshot for I/O.
public final class Sources {
  private final Context context;
  private final OpenSessions sessions;
  private final boolean directIo;
  private final boolean besideWriter;

  public Sources(Context context, OpenSessions sessions) {
    this(context, sessions, false, false);
  }

  private Sources(Context context, OpenSessions sessions, boolean directIo, boolean besideWriter) {
    this.context = context;
    this.sessions = sessions;
    this.directIo = directIo;
    this.besideWriter = besideWriter;
  }

  /// Returns a copy that opens chains with or without direct I/O.
  public Sources withDirectIo(boolean direct) {
    return new Sources(context, sessions, direct, besideWriter);
  }

  /// Returns a copy that also opens an image that another process writes. Such a chain has the
  /// mappings that the writer has flushed, and must not be used to read guest data.
  public Sources besideWriter() {
    return new Sources(context, sessions, directIo, true);
  }

  private OpenChain chainOf(ResolvedDisk found, LayerRow top) {
    OpenChain chain = new OpenChain(context, found.poolDir(), top).withDirectIo(directIo);
    return besideWriter ? chain.besideWriter() : chain;
  }

  /// An open chain.
  ///
  /// @param chain the chain to read and write
  /// @param owner the chain that owns the files and must be closed
  /// @param compute the compute snapshot being read, or null
  /// @param unmapped the newest frozen layer of a long chain that has no chain index, or null
  /// @param state a lock that keeps a storage snapshot from being merged, even if it is deleted
  ///   while it is read; otherwise null
  /// @param registration the chain's entry in [OpenSessions]
  public record Opened(
      Chain chain,
      Chain owner,
      @Nullable InternalSnapshot compute,
      @Nullable UUID unmapped,
      @Nullable FileStorage state,
      OpenSessions.Registration registration)
      implements AutoCloseable {
    /// Lets merges remove layers from the open chain and close their files. The caller must not
    /// depend on individual layers or on the depth. By default, the chain keeps its files.
    public void follow() {
      registration.follow();
    }

    /// Reports a new top layer. The caller holds the family's lock.
    public void grown(UUID layer) throws IOException {
      registration.grown(layer);
    }

    @Override
    public void close() throws IOException {
      try {
        owner.close();
      } finally {
        registration.end();
        if (state != null) {
          state.close();
        }
      }
    }
  }

  /// @param wrap wraps each layer's storage
  public Opened open(
      ResolvedDisk found, DiskAddress address, boolean writable, UnaryOperator<Storage> wrap)
      throws IOException {
    String snapshot = address.snapshot();
    if (snapshot == null) {
      if (!writable) {
        MirrorRow.requireData(context, found.disk());
      }
      LayerRow active = Layers.active(context, found.disk());
      return whole(found, active, writable, wrap);
    }
    if (writable) {
      throw new RefusedException(
          ProblemCode.FROZEN,
          "'" + address + "' is a snapshot, which is read-only",
          "Write to a clone of it, or revert the disk to it.");
    }
    Optional<SnapshotRow> row = context.read(tx -> tx.snapshot(found.disk().id(), snapshot));
    if (row.isPresent() && row.get().kind() == SnapshotKind.STORAGE) {
      LayerRow layer = context.read(tx -> Layers.require(tx, row.get().layer()));
      return state(found, layer, wrap);
    }
    return compute(found, address, snapshot, wrap);
  }

  /// Opens a disk for writing, in a chain that may gain many layers while it is open.
  public Opened openToGrow(ResolvedDisk found) throws IOException {
    LayerRow active = Layers.active(context, found.disk());
    OpenChain opening = chainOf(found, active).growing().withRedoLog(found.disk().id());
    return whole(found, active, opening, true, UnaryOperator.identity());
  }

  private Opened whole(
      ResolvedDisk found, LayerRow layer, boolean writable, UnaryOperator<Storage> wrap)
      throws IOException {
    return whole(found, layer, chainOf(found, layer), writable, wrap);
  }

  private Opened whole(
      ResolvedDisk found,
      LayerRow layer,
      OpenChain opening,
      boolean writable,
      UnaryOperator<Storage> wrap)
      throws IOException {
    Chain chain = opening.open(writable, wrap);
    try {
      return new Opened(
          chain,
          chain,
          null,
          opening.unmapped(chain),
          null,
          sessions.add(found.poolDir(), layer, chain));
    } catch (IOException | RuntimeException e) {
      chain.close();
      throw e;
    }
  }

  private Opened state(ResolvedDisk found, LayerRow layer, UnaryOperator<Storage> wrap)
      throws IOException {
    FileStorage state =
        FileStorage.open(found.poolDir().file(layer), FileAccess.READ_ONLY, LockMode.STATE_READER);
    try {
      Opened opened = whole(found, layer, false, wrap);
      return new Opened(
          opened.chain, opened.owner, null, opened.unmapped, state, opened.registration);
    } catch (IOException | RuntimeException e) {
      state.close();
      throw e;
    }
  }

  private Opened compute(
      ResolvedDisk found, DiskAddress address, String snapshot, UnaryOperator<Storage> wrap)
      throws IOException {
    LayerRow active = Layers.active(context, found.disk());
    Chain chain;
    try {
      chain = chainOf(found, active).open(false, wrap);
    } catch (ImageInUseException e) {
      // If the snapshot does not exist, report that rather than the lock conflict.
      try (Qcow2Layer beside = LayerFiles.openToInspect(found.poolDir().file(active))) {
        ComputeSnapshots.find(beside, snapshot, address);
      }
      throw new BusyException(
          ProblemCode.BUSY,
          "'%s' is a compute snapshot, which cannot be read while its image is in use"
              .formatted(address),
          "Shut the VM down first. To read or replicate the snapshots of a running VM, keep its"
              + " disk on virtual storage: see 'varve disk import --help'.",
          e);
    }
    try {
      Qcow2Layer top = (Qcow2Layer) chain.top();
      InternalSnapshot entry = ComputeSnapshots.find(top, snapshot, address);
      List<Layer> layers = new ArrayList<>(chain.layers());
      layers.set(0, top.snapshots().view(entry));
      return new Opened(Chain.of(layers), chain, entry, null, null, () -> {});
    } catch (IOException | RuntimeException e) {
      chain.close();
      throw e;
    }
  }
}
