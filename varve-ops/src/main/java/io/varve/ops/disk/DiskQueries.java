// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.disk.DeletedDisk;
import io.varve.api.disk.DeletedDiskList;
import io.varve.api.disk.DiskAttachment;
import io.varve.api.disk.DiskDetails;
import io.varve.api.disk.DiskList;
import io.varve.api.disk.DiskPath;
import io.varve.api.disk.DiskRequest;
import io.varve.api.disk.ListDeletedDisks;
import io.varve.api.disk.ListDisks;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.Varve;
import io.varve.engine.model.DeletedDiskView;
import io.varve.engine.model.DiskView;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmTrash;
import io.varve.ops.Addresses;
import io.varve.ops.Glob;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import io.varve.ops.pool.LowSpaceCheck;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.sharing.OwnerHosts;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Lists and shows disks.
public final class DiskQueries {
  private DiskQueries() {}

  static DiskList list(ListDisks request, OperationContext context) {
    List<DiskView> all =
        new ArrayList<>(matching(context.varve(), request.pool(), request.match()));
    if (request.pool() == null && RecordsPool.isHidden(RecordsPool.NAME, context)) {
      all.removeIf(disk -> disk.pool().equals(RecordsPool.NAME));
    }
    Page<DiskView> page = Page.of(all, request.limit(), request.offset());
    Accounts accounts = new Accounts(context);
    if (!request.noSpace()) {
      page.items().stream().map(DiskView::pool).distinct().forEach(accounts::addDisks);
    }
    OwnerHosts owners = OwnerHosts.of(context);
    List<DiskDetails> disks =
        page.items().stream()
            .map(disk ->
                new DiskDetails(
                    DiskResults.disk(disk),
                    accounts.get(disk.address()),
                    null,
                    null,
                    owners.ofDisk(disk.address()),
                    null))
            .toList();
    Stream<Path> folders =
        page.items().stream()
            .map(DiskView::file)
            .filter(Files::isRegularFile)
            .map(file -> Objects.requireNonNull(file.getParent()));
    return new DiskList(disks, LowSpaceCheck.of(folders), page.total());
  }

  /// The disks whose pool, name or address matches. Without `pool`, a plain name that matches
  /// nothing is refused as an unknown pool.
  public static List<DiskView> matching(
      Varve varve, @Nullable String pool, @Nullable String match) {
    if (pool == null && match != null && isPool(varve, match)) {
      return varve.disks().list(match);
    }
    NameFilter filter = new NameFilter(match);
    List<DiskView> found =
        varve.disks().list(pool).stream()
            .filter(disk -> filter.matchesDisk(disk.address()))
            .toList();
    return found.isEmpty() && pool == null && match != null && !Glob.isOne(match)
        ? varve.disks().list(match)
        : found;
  }

  public static boolean isPool(Varve varve, String name) {
    return Internals.of(varve).poolsWithoutSpace().stream()
        .anyMatch(pool -> pool.name().equals(name));
  }

  static DeletedDiskList listDeleted(ListDeletedDisks request, OperationContext context) {
    Page<DeletedDiskView> page =
        Page.of(context.varve().disks().deleted(request.pool()), request.limit(), request.offset());
    VmTrash trash = context.internals().vmTrash();
    List<VmTrash.Deleted> vms =
        trash.list().stream().filter(vm -> trash.find(vm.name()).equals(Optional.of(vm))).toList();
    return new DeletedDiskList(
        page.items().stream()
            .map(each ->
                new DeletedDisk(
                    each.disk(),
                    each.until(),
                    each.snapshots(),
                    each.allocatedBytes(),
                    vms.stream()
                        .filter(vm -> vm.disks().containsKey(each.id()))
                        .map(VmTrash.Deleted::name)
                        .findFirst()
                        .orElse(null)))
            .toList(),
        page.total());
  }

  static DiskDetails show(DiskRequest request, OperationContext context) {
    DiskView disk = context.varve().disks().show(Addresses.disk(request.pool(), request.disk()));
    return new DiskDetails(
        DiskResults.disk(disk),
        Accounts.of(context, DiskResults.address(disk)),
        ChainDepth.aboveLimit(context.varve(), disk),
        attachments(context.internals().diskHost().attachments(), DiskResults.address(disk)),
        OwnerHosts.of(context).ofDisk(disk.address()),
        DiskSetting.show(context, DiskResults.address(disk)));
  }

  private static List<DiskAttachment> attachments(Attachments attachments, DiskAddress disk) {
    return attachments.list(disk).stream()
        .map(row ->
            new DiskAttachment(
                DiskAttachment.State.valueOf(row.state().name()),
                row.owner().hostName(),
                row.epoch(),
                row.protocol(),
                attachments.vmOf(disk),
                row.clients().stream()
                    .filter(ClientProcess::isKnown)
                    .map(ClientProcess::pid)
                    .sorted()
                    .toList(),
                row.hasLostWrites()))
        .toList();
  }

  static DiskPath path(DiskRequest request, OperationContext context) {
    DiskAddress address = Addresses.disk(request.pool(), request.disk());
    Path path = context.varve().disks().path(address);
    DiskView disk = context.varve().disks().show(address);
    if (disk.problem() != null) {
      throw new DamagedException(
          ProblemCode.LAYER_MISSING,
          "disk %s cannot be opened: %s".formatted(disk.address(), disk.problem()),
          "Check the pool: varve doctor " + disk.pool() + ".");
    }
    return new DiskPath(disk.address(), path.toString());
  }
}
