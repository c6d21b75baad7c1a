// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.scrub;

import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.integrity.RepairSource;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotContent;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.ReplicaLinks;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Reads blocks from replicas. It connects on the first read, and warns about each replica that
/// fails. For one thread.
final class ReplicaBlocks implements RepairSource, AutoCloseable {
  private static final int MAX_OPEN = 8;

  private record Copy(
      Destination place,
      ReplicaReader reader,
      String disk,
      UUID snapshot,
      @Nullable ReplicaState state) {}

  /// @param originals it is read as the source of the damaged replicas
  record Place(Destination destination, boolean originals) {}

  private final OperationContext context;
  private final Deque<Place> unopened;
  private final List<ReplicaReader> readers = new ArrayList<>();
  private final Map<UUID, List<Copy>> copies = new HashMap<>();
  private final Map<Copy, SnapshotContent> open = new HashMap<>();
  private final Set<String> warned = new HashSet<>();

  ReplicaBlocks(OperationContext context, List<Place> places) {
    this.context = context;
    this.unopened = new ArrayDeque<>(places);
  }

  @Override
  public boolean read(UUID snapshot, long offset, ByteBuffer dst, BooleanSupplier matches) {
    return anyCopy(snapshot, copy -> read(copy, offset, dst.duplicate()) && matches.getAsBoolean());
  }

  @Override
  public boolean readFile(UUID snapshot, String name, Predicate<Predicate<OutputStream>> accept) {
    return anyCopy(
        snapshot,
        copy -> {
          ReplicaState state = copy.state;
          return state != null
              && state.files().containsKey(name)
              && accept.test(out -> {
                try {
                  copy.reader.copyFile(state.id(), name, out);
                  return true;
                } catch (VarveException e) {
                  warn(copy.place, e);
                  return false;
                }
              });
        });
  }

  private boolean anyCopy(UUID snapshot, Predicate<Copy> usable) {
    int tried = 0;
    while (true) {
      List<Copy> known = copies.getOrDefault(snapshot, List.of());
      for (; tried < known.size(); tried++) {
        if (usable.test(known.get(tried))) {
          return true;
        }
      }
      if (unopened.isEmpty()) {
        return false;
      }
      connect(unopened.remove());
    }
  }

  private boolean read(Copy copy, long offset, ByteBuffer dst) {
    try {
      SnapshotContent content = open.get(copy);
      if (content == null) {
        if (open.size() == MAX_OPEN) {
          closeSnapshots();
        }
        content = copy.reader.open(copy.disk, copy.snapshot);
        open.put(copy, content);
      }
      if (offset + dst.remaining() > content.size()) {
        return false;
      }
      content.read(offset, dst);
      return true;
    } catch (VarveException e) {
      warn(copy.place, e);
      return false;
    }
  }

  private void connect(Place next) {
    Destination place = next.destination;
    try {
      ReplicaReader reader =
          next.originals
              ? ReplicaLinks.readOriginals(context, place)
              : ReplicaLinks.read(context, place, true);
      readers.add(reader);
      ReplicaInventory inventory = reader.list();
      for (ReplicaDisk disk : inventory.disks()) {
        for (ReplicaSnapshot snapshot : disk.snapshots()) {
          Copy copy =
              new Copy(
                  place,
                  reader,
                  disk.name(),
                  snapshot.id(),
                  inventory.stateOf(snapshot.id()).orElse(null));
          Stream.of(snapshot.origin(), snapshot.id())
              .distinct()
              .forEach(id -> copies.computeIfAbsent(id, _ -> new ArrayList<>()).add(copy));
        }
      }
    } catch (IOException e) {
      context.warn("the copy in %s cannot be read: %s".formatted(place, e.getMessage()));
    } catch (VarveException e) {
      warn(place, e);
    }
  }

  private void warn(Destination place, VarveException e) {
    if (e instanceof CancelledException) {
      throw e;
    }
    String text = "the copy in %s cannot be read: %s".formatted(place, e.getMessage());
    if (warned.add(text)) {
      context.warn(text);
    }
  }

  private void closeSnapshots() {
    open.values().forEach(SnapshotContent::close);
    open.clear();
  }

  @Override
  public void close() {
    try {
      closeSnapshots();
    } finally {
      readers.forEach(ReplicaReader::close);
    }
  }
}
