// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.Space;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.AddressMap;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.PoolSpace;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.SpaceAccount;
import io.varve.engine.model.SpaceView;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/// Space accounting. The totals are computed without locks, so a concurrent delete or merge gives
/// the old figures, the new ones, or an unreadable layer.
public record SpaceImpl(
    Context context,
    Resolver resolver,
    OperationRunner operations,
    LayerSpaces spaces,
    SnapshotViews snapshotViews)
    implements Space {

  @Override
  public List<SpaceAccount> family(DiskAddress disk) {
    return Problems.guard(() -> {
      ResolvedDisk found = resolver.disk(disk.diskOnly());
      SpaceTree tree = tree(found.poolDir(), found.disk().family());
      return accounts(tree, tree.sweep(-1), _ -> true);
    });
  }

  @Override
  public HeldOpen heldOpen(String pool) {
    return Problems.guard(() -> held(pool).ofPool());
  }

  private HeldAccounts held(String pool) {
    return new HeldAccounts(context, resolver.pool(pool));
  }

  @Override
  public SpaceAccount show(DiskAddress address) {
    return Problems.guard(() -> {
      ResolvedDisk found = resolver.disk(address.diskOnly());
      SpaceTree tree = tree(found.poolDir(), found.disk().family());
      String name = address.snapshot();
      String full = name == null ? found.address() : found.address() + "@" + name;
      int node = tree.find(full);
      if (node < 0 || !tree.known(tree.nodes().get(node))) {
        throw new NotFoundException(
            ProblemCode.SNAPSHOT_NOT_FOUND,
            "the space of '" + full + "' cannot be determined: it or one of its files is missing",
            "Check its files: varve disk show " + found.address() + ".");
      }
      SpaceSweep sweep = tree.sweep(node);
      Set<String> sharers = new TreeSet<>();
      sweep.sharing.stream()
          .mapToObj(i -> tree.nodes().get(i).address())
          .filter(Objects::nonNull)
          .forEach(sharers::add);
      return account(tree, sweep, node, full, new FreedByDelete(tree), List.copyOf(sharers));
    });
  }

  @Override
  public PoolSpace pool(String name) {
    return pool(name, _ -> true);
  }

  @Override
  public PoolSpace disks(String pool) {
    return pool(pool, node -> node.layer().role() == NodeRole.ACTIVE && node.inside() == null);
  }

  /// @param wanted selects the nodes to report individually
  private PoolSpace pool(String name, Predicate<SpaceTree.Node> wanted) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(name);
      Set<UUID> families = new LinkedHashSet<>();
      List<DiskRow> disks = context.read(tx -> tx.disksOfPool(poolDir.row().id()));
      disks.forEach(disk -> families.add(disk.family()));
      context
          .read(tx -> tx.layersOfPool(poolDir.row().id()))
          .forEach(layer -> families.add(layer.family()));
      Totals totals = new Totals();
      for (UUID family : families) {
        SpaceTree tree = tree(poolDir, family);
        SpaceSweep sweep = tree.sweep(-1);
        totals.add(tree, sweep, accounts(tree, sweep, wanted));
      }
      totals.nodes.sort(Comparator.comparing(SpaceAccount::address));
      return totals.of(name, disks.stream().mapToLong(DiskRow::size).sum());
    });
  }

  @Override
  public Map<String, Long> heldBySnapshots(String pool) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      List<DiskRow> disks = context.read(tx -> tx.disksOfPool(poolDir.row().id()));
      Map<UUID, Long> held = new HashMap<>();
      for (UUID id : disks.stream().map(DiskRow::family).distinct().toList()) {
        Family family = context.read(tx -> Family.read(tx, id));
        if (poolDir.virtual() && family.layers().size() == 1) {
          held.put(family.layers().iterator().next().disk(), 0L);
        } else {
          held.putAll(SpaceTree.of(poolDir, family, spaces).heldBySnapshots());
        }
      }
      return disks.stream()
          .filter(disk -> held.containsKey(disk.id()))
          .collect(
              Collectors.toMap(
                  disk -> pool + "/" + disk.name(), disk -> held.getOrDefault(disk.id(), 0L)));
    });
  }

  @Override
  public long ofVmStates(String pool) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      return poolDir.virtual() ? StateFolder.of(context, poolDir).allocatedBytes() : 0;
    });
  }

  @Override
  public AddressMap map(
      DiskAddress source, long offset, long length, int buckets, int skip, int limit) {
    // The lock keeps jobs from removing a layer while it is read.
    return operations.previewing(
        source.diskOnly(),
        found -> {
          SnapshotView snapshot =
              source.snapshot() == null ? null : snapshotViews.show(found, source);
          Family family = context.read(tx -> Family.read(tx, found.disk().family()));
          return new AddressMaps(found, family, spaces)
              .of(snapshot, offset, length, buckets, skip, limit);
        });
  }

  private SpaceTree tree(PoolDirectory poolDir, UUID id) {
    Family family = context.read(tx -> Family.read(tx, id));
    return SpaceTree.of(poolDir, family, spaces);
  }

  private static List<SpaceAccount> accounts(
      SpaceTree tree, SpaceSweep sweep, Predicate<SpaceTree.Node> wanted) {
    List<SpaceAccount> accounts = new ArrayList<>();
    FreedByDelete freed = new FreedByDelete(tree);
    for (int i = 0; i < tree.nodes().size(); i++) {
      SpaceTree.Node node = tree.nodes().get(i);
      String address = node.address();
      if (address != null && tree.known(node) && wanted.test(node)) {
        accounts.add(account(tree, sweep, i, address, freed, null));
      }
    }
    accounts.sort(Comparator.comparing(SpaceAccount::address));
    return accounts;
  }

  private static SpaceAccount account(
      SpaceTree tree,
      SpaceSweep sweep,
      int index,
      String address,
      FreedByDelete freed,
      @Nullable List<String> sharers) {
    SpaceTree.Node node = tree.nodes().get(index);
    SpaceView own = node.space();
    boolean inside = node.inside() != null;
    return new SpaceAccount(
        address,
        node.size(),
        sweep.referenced[index] + (inside ? own.dataBytes() : 0),
        sweep.exclusive[index] + (inside ? own.allocatedBytes() : 0),
        sharers,
        own.indexBytes(),
        own.allocatedBytes(),
        freed.of(node));
  }

  /// Sums over a pool.
  private static final class Totals {
    private final List<SpaceAccount> nodes = new ArrayList<>();
    private long data;
    private long shared;

    /// Data that no disk and no snapshot reads.
    private long notLive;

    /// The part of `notLive` that no recoverable snapshot reads either.
    private long dead;

    private long index;
    private long allocated;
    private int unread;

    void add(SpaceTree tree, SpaceSweep sweep, List<SpaceAccount> accounts) throws IOException {
      nodes.addAll(accounts);
      shared += sweep.shared;
      unread += tree.unread();
      long unneeded = LongStream.of(sweep.dead).sum();
      dead += tree.hasDeleted() ? LongStream.of(tree.sweep(-1, true).dead).sum() : unneeded;
      notLive += unneeded;
      for (int i = 0; i < tree.nodes().size(); i++) {
        SpaceTree.Node node = tree.nodes().get(i);
        if (node.inside() == null) {
          data += node.space().dataBytes();
          index += node.space().indexBytes();
          allocated += node.space().allocatedBytes();
        } else {
          data += node.space().allocatedBytes();
        }
      }
    }

    PoolSpace of(String pool, long virtual) {
      return new PoolSpace(
          pool,
          virtual,
          data,
          shared,
          dead,
          notLive - dead,
          index,
          allocated,
          unread,
          List.copyOf(nodes));
    }
  }
}
