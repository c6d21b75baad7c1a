// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.sharing.FindReaders;
import io.varve.api.sharing.FoundReaders;
import io.varve.api.sharing.OwnedDisk;
import io.varve.api.sharing.ProbeFindings;
import io.varve.api.sharing.ProbeStore;
import io.varve.api.sharing.SharingOperations;
import io.varve.api.sharing.SnapshotAtOwner;
import io.varve.api.sharing.SnapshotOfOwner;
import io.varve.api.sharing.UnsharePool;
import io.varve.api.sharing.UnsharedPool;
import io.varve.api.vm.Consistency;
import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.shared.OtherHosts;
import io.varve.engine.shared.OtherHosts.Readers;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.StoreContract;
import io.varve.ops.Enums;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.hook.SnapshotHooks;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;

/// The handlers of [SharingOperations].
public final class SharingHandlers {
  private SharingHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(
        SharingOperations.SHARE,
        (request, context) ->
            PoolDirectory.of(context).share(request.pool(), request.trustStore()));
    handlers.add(SharingOperations.UNSHARE, SharingHandlers::unshare);
    handlers.add(
        SharingOperations.JOIN,
        (request, context) -> PoolDirectory.of(context).joinListed(id(request.id())));
    handlers.add(SharingOperations.OWNERS, (_, context) -> owners(context));
    handlers.add(SharingOperations.PROBE, SharingHandlers::probe);
    handlers.add(SharingOperations.SNAPSHOT, SharingHandlers::snapshot);
    handlers.add(SharingOperations.READERS, SharingHandlers::readers);
    handlers.add(SharingOperations.SYNC_SETTINGS, ClusterSettings::answer);
    handlers.add(SharingOperations.RUN_HOOKS, SnapshotHooks::runHere);
  }

  public static List<OwnedDisk> owners(OperationContext context) {
    for (VarveException why : context.internals().sharedPools().unavailable()) {
      context.warn("the owners may be outdated: %s. %s".formatted(why.reason(), why.cure()));
    }
    OwnerHosts owners = OwnerHosts.of(context);
    return owners.inUse().stream()
        .map(owner -> owner.address().toString())
        .map(disk -> new OwnedDisk(disk, Objects.requireNonNull(owners.ofDisk(disk))))
        .toList();
  }

  private static UUID id(String text) {
    try {
      return UUID.fromString(text);
    } catch (IllegalArgumentException _) {
      throw ApiException.usage("'" + text + "' is not an id", null);
    }
  }

  private static UnsharedPool unshare(UnsharePool request, OperationContext context) {
    SharedPools pools = context.internals().sharedPools();
    Optional<SharedPools.SharedPool> own =
        pools.list().stream()
            .filter(pool -> pool.name().equals(request.pool()))
            .filter(
                pool -> context.cluster().filter(c -> c.id().equals(pool.cluster())).isPresent())
            .findFirst();
    own.ifPresent(_ -> context.cluster().orElseThrow().view().requireQuorum());
    pools.unshare(request.pool());
    own.ifPresent(pool -> PoolDirectory.of(context).withdraw(pool.id()));
    return new UnsharedPool(request.pool());
  }

  private static ProbeFindings probe(ProbeStore request, OperationContext context)
      throws IOException {
    UUID id = id(request.id());
    Path pool =
        context.internals().sharedPools().list().stream()
            .filter(each -> each.id().equals(id))
            .findFirst()
            .orElseThrow(() ->
                new ApiException(Problem.of(404, "pool-not-found", "there is no pool " + id, null)))
            .path();
    StoreContract.Step step =
        request.change() ? StoreContract.Step.CHANGE : StoreContract.Step.OBSERVE;
    return new ProbeFindings(StoreContract.step(pool, id(request.probe()), step));
  }

  private static SnapshotOfOwner snapshot(SnapshotAtOwner request, OperationContext context) {
    Long freeze = request.freezeMillis();
    OtherHosts.Taken taken =
        context
            .internals()
            .owners()
            .take(
                new OtherHosts.Order(
                    DiskAddress.parseDisk(request.disk()),
                    request.vm(),
                    request.name(),
                    request.remark(),
                    new VmSnapshotSpec(
                        request.quiesce(),
                        false,
                        freeze == null ? null : Duration.ofMillis(freeze)),
                    request.excluded().stream()
                        .map(DiskAddress::parse)
                        .collect(Collectors.toSet())));
    return new SnapshotOfOwner(
        taken.name(),
        taken.disks().stream().map(DiskAddress::toString).toList(),
        taken.left(),
        Enums.convert(taken.reached(), Consistency.class),
        taken.troubles());
  }

  private static FoundReaders readers(FindReaders request, OperationContext context) {
    Readers readers =
        context.internals().owners().readers(id(request.layer()), id(request.above()));
    return new FoundReaders(readers == Readers.KNOWN, readers == Readers.FOREIGN);
  }
}
