// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.EngineComponents;
import io.varve.engine.internal.attach.OwnerRows;
import io.varve.engine.internal.host.LocalHost;
import io.varve.engine.internal.metadata.ClusterRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolFile;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.model.PoolKind;
import io.varve.engine.shared.SharedPools;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Records in a pool which cluster shares it, and who the members are.
final class SharedPoolsImpl implements SharedPools {

  private final EngineComponents parts;
  private final Context context;

  SharedPoolsImpl(EngineComponents parts) {
    this.parts = parts;
    this.context = parts.context();
  }

  @Override
  public List<SharedPool> list() {
    return Problems.guard(() ->
        context.read(tx ->
            tx.pools().stream()
                .filter(pool -> pool.kind() == PoolKind.VIRTUAL)
                .flatMap(pool -> ClusterRow.of(tx, pool.id()).map(id -> view(pool, id)).stream())
                .toList()));
  }

  private static SharedPool view(PoolRow pool, UUID cluster) {
    return new SharedPool(pool.id(), pool.name(), Path.of(pool.path()), cluster);
  }

  @Override
  public SharedPool share(String pool) {
    return Problems.guard(() -> {
      PoolSite site = parts.resolver().pool(pool);
      UUID cluster = LocalHost.clusterOf(context.config().home());
      if (cluster == null) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '" + pool + "' cannot be shared, because this host is in no cluster",
            "Create or join one first; see varve help cluster.");
      }
      if (!site.virtual()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "pool '" + pool + "' is external storage, whose metadata and locks are on one host",
            "Create a pool on virtual storage, and import its disks.");
      }
      context.requireCurrent(site);
      // The file comes first, because it is what keeps older programs out.
      writePoolFile(site, cluster);
      context.write(tx -> ClusterRow.set(tx, site.row().id(), cluster));
      return view(site.row(), cluster);
    });
  }

  @Override
  public void unshare(String pool) {
    Problems.guard(() -> {
      PoolSite site = parts.resolver().pool(pool);
      UUID id = site.row().id();
      site.requirePresent();
      OwnerRows owners = new OwnerRows(context, parts.runners().writers().rows());
      context.write(tx -> {
        if (ClusterRow.of(tx, id).isPresent()) {
          owners.deleteAll(tx, id);
          tx.members(id).forEach(tx::removeMember);
          ClusterRow.set(tx, id, null);
        }
      });
      writePoolFile(site, null);
      return true;
    });
  }

  private void writePoolFile(PoolSite site, @Nullable UUID cluster) throws IOException {
    if (site.virtual() && !Objects.equals(site.requirePoolFile().cluster(), cluster)) {
      context
          .locks()
          .withAnyFence(
              site,
              fence ->
                  fence.write(
                      site.root().resolve(PoolFile.FILE_NAME),
                      site.requirePoolFile().withCluster(cluster).bytes()));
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
