// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.serve;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.access.attach.AttachmentRows;
import io.varve.engine.internal.access.attach.AttachmentStore;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.ClientProcess;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Attachments, for the server and for `detach --force`.
final class AttachmentsImpl implements Attachments {
  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final AttachmentRows rows;
  private final AttachmentStore store;

  AttachmentsImpl(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      VmConnector connector,
      AttachmentStore store) {
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.connector = connector;
    this.rows = connector.writers().rows();
    this.store = store;
  }

  @Override
  public List<Attachment> list(DiskAddress disk) {
    return Problems.guard(() -> {
      ResolvedDisk found = resolver.disk(disk);
      return context.read(tx -> rows.ofDisk(tx, found.poolDir().row().id(), found.disk().id()));
    });
  }

  @Override
  public @Nullable String vmOf(DiskAddress disk) {
    return Problems.guard(
            () -> {
              UUID id = resolver.disk(disk).disk().id();
              VmCatalog catalog = connector.catalog();
              return catalog.all().stream().filter(vm -> catalog.had(vm, id)).findFirst();
            })
        .map(RegisteredVm::name)
        .orElse(null);
  }

  @Override
  public List<Attachment> local(@Nullable UUID pool) {
    return Problems.guard(() -> rows.local(pool));
  }

  private interface Action {
    void run() throws IOException;
  }

  private static void guarded(Action action) {
    Problems.guard(() -> {
      action.run();
      return true;
    });
  }

  @Override
  public void deleteStale() {
    guarded(store::deleteStale);
  }

  @Override
  public void moveServer(String from, String to) {
    guarded(() -> store.moveServer(from, to));
  }

  @Override
  public List<Attachment> update(List<Attachment> attachments, UnaryOperator<Attachment> change) {
    return Problems.guard(() -> store.update(attachments, change));
  }

  @Override
  public void release(Attachment attachment) {
    guarded(() -> store.release(attachment));
  }

  @Override
  public void seal(Attachment awaited) {
    guarded(() -> store.seal(awaited));
  }

  @Override
  public void forget(Attachment revoked, Set<ClientProcess> processes) {
    guarded(() -> store.forget(revoked, processes));
  }

  @Override
  public @Nullable Attachment revoke(DiskAddress disk) {
    return Problems.guard(
            () -> {
              ResolvedDisk found = resolver.disk(disk);
              found.poolDir().requirePresent();
              return Optional.ofNullable(store.revoke(found));
            })
        .orElse(null);
  }

  @Override
  public void acknowledgeTakeover(Attachment taken) {
    guarded(() -> store.acknowledgeTakeover(taken));
  }

  @Override
  public boolean restore(Attachment attachment) {
    return Problems.guard(() -> store.restore(attachment));
  }

  @Override
  public void closeRevoked(Attachment revoked, Runnable close) {
    guarded(() -> store.closeRevoked(revoked, close));
  }

  @Override
  public boolean isUnchanged(Attachment revoked) {
    return Problems.guard(() -> store.isUnchanged(revoked));
  }

  @Override
  public boolean reinstate(Attachment revoked, DiskAddress disk, String server) {
    return isUnchanged(revoked)
        && operations.onDisk(
            disk,
            found ->
                found.disk().id().equals(revoked.disk())
                    && store.reinstate(found, revoked, server));
  }
}
