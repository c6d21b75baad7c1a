// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.Permission;
import io.varve.backup.OldVersions;
import io.varve.backup.ReadBack;
import io.varve.backup.Repositories;
import io.varve.engine.CancelledException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Count;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.DirectTransfers;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.time.ZoneId;
import java.util.List;

/// What upkeep does in a repository after its backups: it verifies, repairs and prunes it. The
/// calling thread must hold no lock there.
record RepositoryCare(OperationContext context, UpkeepLog log, Destination to) {
  /// @param backUp stores the chunks again that the VMs still have
  void run(WorkQueue.Step backUp) throws IOException {
    Repositories home = RepositoryAccess.of(context);
    Repositories.Entry entry;
    try {
      entry = home.get(to.name());
    } catch (VarveException | IOException _) {
      // The step that extends its locks reports the unreadable record.
      return;
    }
    if (context.caller().has(Permission.ADMINISTER)) {
      attempt(FailureCause.Step.SCRUB, () -> verify(home, entry, backUp));
    }
    if (entry.settings().autoPrune() && !DirectTransfers.isFirstBackupUnfinished(context, to)) {
      attempt(FailureCause.Step.PRUNE, () -> prune(entry));
    }
    OldVersions versions = new OldVersions(home, entry);
    OldVersions.Unexpired unexpired = versions.last();
    if (context.caller().has(Permission.ADMINISTER)
        && unexpired != null
        && unexpired.pruned()
        && !unexpired.unreadable()) {
      // The bucket may have got its lifecycle rule.
      attempt(
          FailureCause.Step.PRUNE,
          () -> versions.check(RepositoryAccess.environment(context), false));
    }
  }

  private void attempt(FailureCause.Step step, WorkQueue.Step work) throws IOException {
    try {
      work.run();
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      log.failed(
          EventSubject.of(to.toString()), FailureCause.of(step, e.code()).at(to.toString()), "", e);
    }
  }

  private void verify(Repositories home, Repositories.Entry entry, WorkQueue.Step backUp)
      throws IOException {
    List<String> known = home.inventory(entry).damagedBackups();
    ReadBack.Result result =
        RepositoryAccess.readBack(context, entry).runIfDue(ZoneId.systemDefault());
    if (result == null) {
      return;
    }
    if (result.readBytes() > 0) {
      note("verified %s of its data".formatted(ByteSize.human(result.readBytes())));
    }
    if (result.problems().isEmpty() && result.foundFiles() == 0) {
      if (result.repairedPacks() > 0) {
        note("replaced " + Count.of(result.repairedPacks(), "damaged or missing pack"));
      }
      return;
    }
    if (!known.containsAll(home.inventory(entry).damagedBackups()) || result.foundFiles() > 0) {
      backUp.run();
    }
    String problem = home.checkProblem(entry);
    if (problem != null) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE, "it is damaged: " + problem, "For the fix, run: varve status");
    }
    throw new DamagedException(
        ProblemCode.CORRUPT_IMAGE,
        "damage was found and repaired; all of its backups can be restored",
        "Check its storage, which may have more damage: varve backup check %s --read-data"
            .formatted(to.name()));
  }

  private void prune(Repositories.Entry entry) throws IOException {
    Long bytes = RepositoryAccess.autoPrune(context, entry).runIfDue();
    if (bytes != null) {
      boolean billed =
          new OldVersions(RepositoryAccess.of(context), entry)
              .check(RepositoryAccess.environment(context), bytes > 0);
      note(
          "pruned and checked; %s %s"
              .formatted(
                  ByteSize.human(bytes),
                  billed
                      ? "deleted, which the bucket keeps as old versions until a lifecycle rule"
                          + " expires them"
                      : "freed"));
    }
  }

  private void note(String text) {
    log.report(
        new UpkeepEvent(
            UpkeepEvent.Kind.NOTE,
            EventSubject.of(to.toString()),
            List.of(),
            text,
            "",
            0,
            List.of()));
  }
}
