// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.admin.core.PoolsImpl;
import io.varve.engine.internal.admin.doctor.Rescan;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.host.MountHazard;
import io.varve.engine.internal.store.host.NetworkMount;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.metadata.HostRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolFile;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.text.Names;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Records in a pool which cluster shares it, and who the members are.
public record SharedPoolsImpl(
    Context context, Resolver resolver, VmConnector connector, Rescan rescan, PoolsImpl pools)
    implements SharedPools {

  /// Used in place of a job id.
  private static final UUID CREATION = new UUID(0x6372_6561_7465L, 0);

  private static final Duration CREATION_WAIT = Duration.ofSeconds(30);
  private static final Duration POLL = Duration.ofMillis(50);

  @Override
  public List<SharedPool> list() {
    return Problems.guard(() ->
        context.read(tx ->
            tx.pools().stream()
                .filter(pool -> pool.kind() == PoolKind.VIRTUAL)
                .flatMap(pool -> ClusterRow.of(tx, pool.id()).map(row -> view(pool, row)).stream())
                .toList()));
  }

  @Override
  public Subject subjectOf(String folder, String name, String text) {
    return Problems.guard(() -> new SettingSubjects(context).of(folder, name, text));
  }

  @Override
  public @Nullable VarveException unavailable(String pool) {
    return Problems.guard(
            () -> Optional.ofNullable(context.rows().unavailable(resolver.pool(pool))))
        .orElse(null);
  }

  @Override
  public List<VarveException> unavailable() {
    return Problems.guard(() -> context.read(CatalogTx::pools)).stream()
        .filter(pool -> pool.kind() == PoolKind.VIRTUAL)
        .flatMap(pool -> Stream.ofNullable(context.rows().unavailable(new PoolDirectory(pool))))
        .toList();
  }

  @Override
  public boolean hasUncoordinatedHosts(String pool) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      UUID id = poolDir.row().id();
      return poolDir.virtual()
          && context.read(tx -> ClusterRow.of(tx, id)).isEmpty()
          && (context.read(tx -> HostRow.ROWS.in(tx, id).list()).size() > 1
              || NetworkMount.contains(poolDir.root()));
    });
  }

  private static SharedPool view(PoolRow pool, ClusterRow row) {
    return new SharedPool(
        pool.id(), pool.name(), Path.of(pool.path()), row.cluster(), row.trusted());
  }

  @Override
  public SharedPool share(String pool, boolean trust) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      UUID id = poolDir.row().id();
      if (!poolDir.virtual()) {
        throw external(pool);
      }
      UUID cluster = requireOwnCluster(pool, poolDir.requirePoolFile().cluster());
      context.write(tx -> ClusterRow.set(tx, id, cluster, trust));
      writePoolFile(poolDir, cluster);
      return view(poolDir.row(), context.read(tx -> ClusterRow.of(tx, id)).orElseThrow());
    });
  }

  private static RefusedException external(String pool) {
    return new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        "pool '"
            + pool
            + "' cannot be shared: external storage has its metadata and locks on one host",
        "Create a pool on virtual storage, and import the disks.");
  }

  /// @param recorded the cluster that the pool file names, if any
  private UUID requireOwnCluster(String pool, @Nullable UUID recorded) throws IOException {
    UUID cluster = LocalHost.clusterOf(context.config().home());
    if (cluster == null) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '" + pool + "' cannot be shared, because this host is in no cluster",
          "Create or join one first; see varve help cluster.");
    }
    if (recorded != null && !recorded.equals(cluster)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '" + pool + "' is shared by another cluster",
          "If that cluster no longer uses it, add the pool here (varve pool rescan DIR) and run:"
              + " varve pool unshare "
              + pool);
    }
    return cluster;
  }

  @Override
  public @Nullable SharedPool find(Path folder) {
    return Problems.guard(
            () -> {
              PoolFile file = PoolFile.isIn(folder) ? PoolFile.read(folder) : null;
              UUID cluster = file == null ? null : file.cluster();
              return file == null || cluster == null
                  ? Optional.<SharedPool>empty()
                  : Optional.of(
                      new SharedPool(file.id(), file.name(), folder.toRealPath(), cluster, false));
            })
        .orElse(null);
  }

  @Override
  public SharedPool create(PoolSpec spec, boolean trust) {
    Names.check("pool", spec.name());
    if (spec.kind() != PoolKind.VIRTUAL) {
      throw external(spec.name());
    }
    return Problems.guard(() -> {
      requireOwnCluster(spec.name(), null);
      Path folder = spec.path().toAbsolutePath().normalize();
      if (find(folder) == null) {
        requireSafe(folder, trust);
        PoolsImpl.makeFolder(folder);
        PoolDirectory poolDir =
            new PoolDirectory(
                new PoolRow(
                    context.newId(),
                    spec.name(),
                    folder.toRealPath().toString(),
                    spec.kind(),
                    spec.profile(),
                    0));
        try (PoolLocks.Held _ = lockCreation(poolDir)) {
          if (find(folder) == null) {
            requireNoUnsharedPool(folder);
            return share(pools.create(spec).name(), trust);
          }
        }
      }
      SharedPool found = Objects.requireNonNull(find(folder));
      requireOwnCluster(found.name(), found.cluster());
      if (!found.name().equals(spec.name())) {
        throw new AlreadyExistsException(
            ProblemCode.POOL_EXISTS,
            folder + " is the shared pool '" + found.name() + "'",
            "Add it under that name, or choose another directory.");
      }
      return found;
    });
  }

  private static void requireNoUnsharedPool(Path folder) throws IOException {
    if (PoolFile.isIn(folder)) {
      String name = PoolFile.read(folder).name();
      throw new AlreadyExistsException(
          ProblemCode.POOL_EXISTS,
          folder + " is already a pool ('" + name + "'), and is not shared",
          "Share it from a host that has it: varve pool share " + name);
    }
  }

  private PoolLocks.Held lockCreation(PoolDirectory poolDir) throws IOException {
    for (long i = CREATION_WAIT.dividedBy(POLL); i > 0; i--) {
      PoolLocks.Held held = context.locks().tryCreation(poolDir, CREATION);
      if (held != null) {
        return held;
      }
      Waits.pause(context.config(), POLL);
    }
    throw new BusyException(
        ProblemCode.BUSY, "another host is creating a pool in " + poolDir.root(), "Try again.");
  }

  @Override
  public void requireSafe(Path folder, boolean trust) {
    Path existing = folder.toAbsolutePath();
    while (!Files.exists(existing)) {
      existing = Objects.requireNonNull(existing.getParent());
    }
    Path mounted = existing;
    Problems.guard(() -> Optional.ofNullable(trust ? null : MountHazard.of(mounted)))
        .ifPresent(hazard -> {
          throw hazard.refusal(folder);
        });
  }

  @Override
  public void add(Path folder, boolean trust) {
    Problems.guard(() -> {
      PoolFile file = PoolFile.read(folder);
      UUID cluster = requireOwnCluster(file.name(), Objects.requireNonNull(file.cluster()));
      rescan.add(folder);
      context.write(tx -> ClusterRow.set(tx, file.id(), cluster, trust));
      return true;
    });
  }

  @Override
  public void unshare(String pool) {
    Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      UUID id = poolDir.row().id();
      poolDir.requirePresent();
      OwnerRows owners = new OwnerRows(context, connector.writers().rows());
      context.write(tx -> {
        if (ClusterRow.of(tx, id).isPresent()) {
          owners.deleteAll(tx, id);
          tx.members(id).forEach(tx::removeMember);
          ClusterRow.set(tx, id, null, false);
        }
      });
      writePoolFile(poolDir, null);
      return true;
    });
  }

  private void writePoolFile(PoolDirectory poolDir, @Nullable UUID cluster) throws IOException {
    if (poolDir.virtual() && !Objects.equals(poolDir.requirePoolFile().cluster(), cluster)) {
      context
          .locks()
          .withAnyFence(
              poolDir,
              fence ->
                  fence.write(
                      poolDir.root().resolve(PoolFile.FILE_NAME),
                      poolDir.requirePoolFile().withCluster(cluster).bytes()));
    }
  }

  @Override
  public void setMembers(UUID pool, Set<String> hosts, Set<String> witnesses) {
    Set<MemberRow> members = new HashSet<>();
    hosts.forEach(name -> members.add(new MemberRow(pool, name, MemberRow.Role.HOST)));
    witnesses.forEach(name -> members.add(new MemberRow(pool, name, MemberRow.Role.WITNESS)));
    Problems.guard(() ->
        context.read(tx -> {
          List<MemberRow> stored = tx.members(pool);
          stored.stream().filter(row -> !members.contains(row)).forEach(tx::removeMember);
          members.stream().filter(row -> !stored.contains(row)).forEach(tx::addMember);
          return true;
        }));
  }
}
