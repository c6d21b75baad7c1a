// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.system.Redundancy;
import io.varve.backup.Repositories;
import io.varve.backup.RepositoryDrive;
import io.varve.engine.DamagedException;
import io.varve.engine.NotFoundException;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.file.FileSystemIds;
import io.varve.engine.model.PoolView;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.Mirrors;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Compares the file systems of disks and of their copies. The results only choose advice and
/// defaults, so storage that cannot be examined counts as other storage. For one request.
public final class CopyPlacement {
  private final OperationContext context;
  private final Map<String, PoolView> pools = new HashMap<>();
  private final Map<String, Mirrors.Contents> contents = new HashMap<>();
  private final Map<String, Optional<String>> destinations = new HashMap<>();
  private final FileSystemIds fileSystems = new FileSystemIds();

  private @Nullable Set<String> followedPools;

  public CopyPlacement(OperationContext context) {
    this(context, context.internals().poolsWithoutSpace());
  }

  public CopyPlacement(OperationContext context, List<PoolView> all) {
    this.context = context;
    all.stream()
        .filter(pool -> pool.problem() == null)
        .forEach(pool -> pools.put(pool.name(), pool));
  }

  /// For disks that exist.
  ///
  /// @param to returns the destinations of a disk
  public Redundancy of(List<String> disks, Function<String, List<String>> to) {
    Map<String, String> sources = new HashMap<>();
    List<String> own = new ArrayList<>();
    for (String disk : disks) {
      Mirrors.Contents pool = contents(Addresses.pool(disk));
      if (!pool.media().contains(disk)) {
        own.add(disk);
        Optional.ofNullable(pool.sources().get(disk))
            .ifPresent(source -> sources.put(disk, source));
      }
    }
    // A domain without disks has only media.
    boolean direct =
        disks.stream().anyMatch(disk -> contents(Addresses.pool(disk)).direct().contains(disk));
    return of(own.isEmpty() ? disks : own, sources, direct, to);
  }

  /// @param sources where the VM has the disks that are mirrors
  /// @param direct those mirrors have no data
  public Redundancy of(
      Collection<String> disks,
      Map<String, String> sources,
      boolean direct,
      Function<String, List<String>> to) {
    Set<String> same = new TreeSet<>();
    boolean allCovered = !disks.isEmpty();
    for (String disk : disks) {
      String pool = Addresses.pool(disk);
      String source = sources.get(disk);
      Optional<String> original = source == null ? ofDestination(pool) : ofPath(source);
      boolean covered = source != null && !direct && !isSame(original, ofDestination(pool));
      for (String destination : to.apply(disk)) {
        if (isSame(original, ofDestination(destination))) {
          same.add(destination);
        } else {
          covered = true;
        }
      }
      allCovered &= covered;
    }
    return new Redundancy(allCovered, List.copyOf(same));
  }

  /// True if a pool is there for copies: it has only replicas, or it receives this host's replicas
  /// or mirrors from another file system, and has no more disks of its own than those.
  public boolean isBackupPool(String pool) {
    if (pools.containsKey(pool) && RecordsPool.is(pools.get(pool), context)) {
      return true;
    }
    Mirrors.Contents found = contents(pool);
    long mirrors =
        found.sources().values().stream()
            .filter(source -> !isSame(ofPath(source), ofDestination(pool)))
            .count();
    long copies = found.replicas() + mirrors;
    long own = found.disks() - found.media().size() - copies;
    return own <= copies
        && (mirrors > 0 || (own == 0 && copies > 0) || followedPools().contains(pool));
  }

  private Set<String> followedPools() {
    if (followedPools == null) {
      // The checks report a pool that cannot be read.
      followedPools =
          context.varve().copies().list((_, _) -> {}).stream()
              .map(copy -> Destinations.parse(copy.to()))
              .filter(to -> to.isLocalPool())
              .map(Destination::name)
              .collect(Collectors.toSet());
    }
    return followedPools;
  }

  private Mirrors.Contents contents(String pool) {
    return contents.computeIfAbsent(
        pool,
        _ -> {
          try {
            return pools.containsKey(pool)
                ? context.internals().mirrors().contents(pool)
                : Mirrors.Contents.NONE;
          } catch (StoreException | DamagedException | NotFoundException _) {
            // The checks report that too.
            return Mirrors.Contents.NONE;
          }
        });
  }

  private static boolean isSame(Optional<String> one, Optional<String> other) {
    return one.isPresent() && one.equals(other);
  }

  private Optional<String> ofDestination(String text) {
    return destinations.computeIfAbsent(
        text,
        _ -> {
          Destination to = Destinations.parse(text);
          if (to.isRepository()) {
            return ofRepository(Destinations.repository(to));
          }
          return Optional.ofNullable(to.isLocalPool() ? pools.get(to.name()) : null)
              .flatMap(pool -> ofPath(pool.path().toString()));
        });
  }

  private Optional<String> ofRepository(String name) {
    try {
      Repositories home = RepositoryAccess.of(context);
      Repositories.Entry entry = home.get(name);
      return RepositoryDrive.of(home, entry) == null
          ? Optional.empty()
          : ofPath(entry.settings().location());
    } catch (IOException | VarveException _) {
      // The checks report the unreadable record.
      return Optional.empty();
    }
  }

  private Optional<String> ofPath(String text) {
    return fileSystems.of(text);
  }
}
