// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.pool;

import io.varve.api.ApiException;
import io.varve.api.pool.CreatePool;
import io.varve.api.pool.CreatedPool;
import io.varve.api.pool.ForgetPool;
import io.varve.api.pool.ForgottenPool;
import io.varve.api.pool.HeldFiles;
import io.varve.api.pool.ListPools;
import io.varve.api.pool.Pool;
import io.varve.api.pool.PoolAccount;
import io.varve.api.pool.PoolDetails;
import io.varve.api.pool.PoolList;
import io.varve.api.pool.PoolOperations;
import io.varve.api.pool.PoolRequest;
import io.varve.api.sharing.PoolHost;
import io.varve.engine.Pools;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolSpace;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.StoreReserve;
import io.varve.ops.Enums;
import io.varve.ops.Handler;
import io.varve.ops.Handlers;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.sharing.PoolDirectory;
import io.varve.ops.sharing.RootSquash;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.function.BiFunction;

/// Registers the handlers of [PoolOperations], and has those that create, show and forget pools.
public final class PoolHandlers {
  private PoolHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(PoolOperations.LIST, PoolHandlers::list);
    handlers.add(PoolOperations.CREATE, PoolHandlers::create);
    handlers.add(PoolOperations.SHOW, PoolHandlers::show);
    handlers.add(PoolOperations.FORGET, PoolHandlers::forget);
    handlers.add(PoolOperations.SET, PoolSettings::set);
    handlers.add(PoolOperations.ADD_HOST, change((pools, q) -> pools.addHost(q.pool(), q.host())));
    handlers.add(
        PoolOperations.REMOVE_HOST, change((pools, q) -> pools.removeHost(q.pool(), q.host())));
    handlers.add(
        PoolOperations.ADD_WITNESS, change((pools, q) -> pools.addWitness(q.pool(), q.witness())));
    handlers.add(
        PoolOperations.REMOVE_WITNESS,
        change((pools, q) -> pools.removeWitness(q.pool(), q.witness())));
    handlers.add(
        PoolOperations.SET_PROFILE,
        change((pools, q) ->
            pools.setProfile(q.pool(), Enums.convert(q.profile(), QuorumProfile.class))));
    handlers.add(PoolOperations.RESCAN, PoolMaintenance::rescan);
    handlers.add(PoolOperations.RESCAN_FOLDER, PoolMaintenance::rescanFolder);
    handlers.add(PoolOperations.COLLECT, PoolMaintenance::collect);
    handlers.add(PoolOperations.COMPACT, PoolMaintenance::compact);
  }

  private static <Q extends Record> Handler<Q, Pool> change(BiFunction<Pools, Q, PoolView> action) {
    return (request, context) -> PoolResults.of(action.apply(context.varve().pools(), request));
  }

  private static PoolList list(ListPools request, OperationContext context) {
    NameFilter filter = new NameFilter(request.match());
    List<PoolView> pools =
        context.varve().pools().list().stream()
            .filter(
                pool -> filter.matches(pool.name()) && !RecordsPool.isHidden(pool.name(), context))
            .toList();
    CopyPlacement placement = new CopyPlacement(context, pools);
    return new PoolList(
        pools.stream()
            .map(pool -> PoolResults.of(pool, placement.isBackupPool(pool.name())))
            .toList(),
        LowSpaceCheck.of(
            pools.stream().filter(each -> each.problem() == null).map(PoolView::path)));
  }

  public static CreatedPool create(CreatePool request, OperationContext context)
      throws IOException {
    if (request.trustStore() && !request.shared()) {
      throw ApiException.usage("`trustStore` applies only to a shared pool", "add `shared`");
    }
    PoolSpec spec =
        new PoolSpec(
            request.name(),
            Path.of(request.folder()).normalize(),
            request.kind() == null
                ? PoolKind.VIRTUAL
                : Enums.convert(request.kind(), PoolKind.class),
            request.profile() == null
                ? QuorumProfile.QUORUM
                : Enums.convert(request.profile(), QuorumProfile.class),
            !request.noExtendedL2());
    if (RecordsPool.isHidden(spec.name(), context)) {
      throw ApiException.usage(
          "the name '%s' is reserved for direct backups".formatted(spec.name()), "choose another");
    }
    Pools pools = context.varve().pools();
    List<PoolHost> hosts =
        request.shared()
            ? PoolDirectory.of(context).create(spec, request.trustStore()).hosts()
            : List.of();
    PoolView pool = request.shared() ? pools.show(spec.name()) : pools.create(spec);
    context.concerns(pool.name());
    RootSquash.check(pool.path()).ifPresent(context::warn);
    return new CreatedPool(
        PoolResults.of(pool),
        !Files.isDirectory(pool.path()),
        pool.kind() == PoolKind.VIRTUAL && hasImages(pool.path(), context),
        hosts);
  }

  private static boolean hasImages(Path folder, OperationContext context) {
    try (DirectoryStream<Path> images = Files.newDirectoryStream(folder, "*.{qcow2,img}")) {
      return images.iterator().hasNext();
    } catch (IOException | DirectoryIteratorException e) {
      context.warn("%s was not searched for existing images: %s".formatted(folder, e));
      return false;
    }
  }

  private static PoolDetails show(PoolRequest request, OperationContext context) {
    Varve varve = context.varve();
    PoolView pool = varve.pools().show(request.pool());
    PoolSpace space = varve.space().disks(request.pool());
    StoreReserve reserve =
        pool.problem() == null ? varve.pools().reserve(request.pool()) : StoreReserve.USUAL;
    HeldOpen held = pool.problem() == null ? varve.space().heldOpen(request.pool()) : null;
    Pool result = PoolResults.of(pool);
    return new PoolDetails(
        result,
        reserve.of(pool.store() == null ? 0 : pool.store().totalBytes()),
        new PoolAccount(
            space.virtualBytes(),
            space.dataBytes(),
            space.sharedBytes(),
            space.deadBytes(),
            space.indexBytes(),
            space.allocatedBytes(),
            space.unread(),
            space.waitingBytes(),
            varve.space().ofVmStates(request.pool())),
        Reserves.result(reserve),
        pool.problem() == null ? IoModes.show(context, request.pool(), null) : null,
        PoolSettings.autoRefresh(varve.pools(), result),
        held == null ? null : new HeldFiles(held.bytes(), held.complete(), held.processes()),
        PoolSettings.readRate(varve.pools(), result));
  }

  private static ForgottenPool forget(ForgetPool request, OperationContext context) {
    UUID cluster = context.cluster().map(Cluster::id).orElse(null);
    if (cluster != null
        && context.internals().sharedPools().list().stream()
            .anyMatch(
                pool -> pool.name().equals(request.pool()) && pool.cluster().equals(cluster))) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '" + request.pool() + "' is shared, so this host would add it again",
          "Take it out of the cluster first: varve pool unshare " + request.pool());
    }
    context.varve().pools().forget(request.pool(), request.withDisks());
    return new ForgottenPool(request.pool());
  }
}
