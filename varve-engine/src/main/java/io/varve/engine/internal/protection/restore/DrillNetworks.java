// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.BusyException;
import io.varve.engine.CancelledException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import java.io.Closeable;
import java.io.IOException;
import java.util.Objects;
import java.util.UUID;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/// The isolated networks of drills. The home records a network before it exists, and its drill
/// holds a lock until it has removed it. A record whose lock is free is that of a killed drill.
final class DrillNetworks {
  private static final UUID LOCK = UUID.nameUUIDFromBytes("drill".getBytes(UTF_8));

  private final Context context;
  private final Resolver resolver;
  private final HomeRecords records;

  private record Network(String pool, String libvirt, String name) {
    static Network decode(Args args) {
      return new Network(args.text("pool"), args.text("libvirt"), args.text("name"));
    }

    Args encode() {
      return new Args().with("pool", pool).with("libvirt", libvirt).with("name", name);
    }

    VmFactory factory() throws VmException {
      return VmConnector.factory("libvirt:" + libvirt + "#" + name);
    }
  }

  /// @param name null if libvirt cannot create a network
  record Lease(@Nullable String name, Closeable end) implements Closeable {
    @Override
    public void close() throws IOException {
      end.close();
    }
  }

  DrillNetworks(Context context, Resolver resolver) {
    this.context = context;
    this.resolver = resolver;
    this.records = new HomeRecords(context.config().home().resolve("drill-networks"));
  }

  /// @throws BusyException if another drill is using the pool
  Lease start(String pool, @Nullable String libvirt) throws IOException {
    Network network =
        new Network(
            pool,
            Objects.requireNonNullElse(libvirt, VerificationsImpl.SYSTEM_LIBVIRT),
            "varve-drill-%.8s".formatted(context.newId()));
    // Without libvirt, every VM would be restored in vain.
    VmConnector.identities("libvirt:" + network.libvirt + "#*");
    PoolLocks.Held lock = tryLock(pool);
    if (lock == null) {
      throw new BusyException(
          ProblemCode.BUSY,
          "another drill is running in pool '" + pool + "'",
          "Wait for it, then retry.");
    }
    Closeable end =
        () -> {
          try (lock) {
            delete(network);
          }
        };
    try {
      records.put(network.name, network.encode());
      network.factory().startIsolatedNetwork();
      return new Lease(network.name, end);
    } catch (VmException e) {
      context.warn("the guests boot without network interfaces", e);
      return new Lease(null, end);
    } catch (IOException | RuntimeException e) {
      try (end) {
        throw e;
      }
    }
  }

  private PoolLocks.@Nullable Held tryLock(String pool) throws IOException {
    PoolDirectory poolDir = resolver.pool(pool);
    poolDir.requirePresent();
    return context.locks().tryJob(poolDir, LOCK);
  }

  private void delete(Network network) throws IOException {
    network.factory().stopIsolatedNetwork();
    records.delete(network.name);
  }

  /// Removes the networks of killed drills.
  ///
  /// @param pool only those of drills in this pool; null for all
  /// @param failures receives the name of each network that stays, and why
  void deleteAbandoned(@Nullable String pool, BiConsumer<String, VarveException> failures)
      throws IOException {
    for (Network network : records.all(context, Network::decode)) {
      try {
        if (pool == null || pool.equals(network.pool)) {
          deleteIfAbandoned(network);
        }
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException e) {
        failures.accept(network.name, Problems.of(e));
      }
    }
  }

  private void deleteIfAbandoned(Network network) throws IOException {
    try (PoolLocks.Held lock = tryLock(network.pool)) {
      if (lock != null) {
        delete(network);
      }
    } catch (NotFoundException _) {
      // The pool was removed from this home, so its drill has ended.
      delete(network);
    }
  }
}
