// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.backup.BackupOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.backup.AutoPrune;
import io.varve.backup.OldVersions;
import io.varve.backup.Repositories;
import io.varve.backup.RepositoryDrive;
import io.varve.backup.UnusedSpace;
import io.varve.backup.store.S3Settings;
import io.varve.engine.text.Count;
import io.varve.image.words.ShellWord;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.pool.LowSpaceCheck;
import io.varve.ops.pool.SpaceHistory;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryLocks;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The space of repositories: what is free on their drives, and what a prune would free.
record PruneCheck(OperationContext context, Findings found) {
  private static final int HORIZON_DAYS = 30;

  void run() throws IOException {
    Repositories home = RepositoryAccess.of(context);
    for (String name : context.caller().isLimitedToPools() ? List.<String>of() : home.names()) {
      Repositories.Entry entry = home.get(name);
      if (entry.settings().asOf() == null) {
        check(home, entry);
      }
    }
  }

  private void check(Repositories home, Repositories.Entry entry) throws IOException {
    RepositoryDrive drive = RepositoryDrive.of(home, entry);
    UnusedSpace space = home.unusedSpace(entry);
    boolean automatic = entry.settings().autoPrune();
    if (automatic && !AutoPrune.isResticInstalled(context.environment())) {
      blocked(entry, AutoPrune.NO_RESTIC);
    }
    OldVersions.Unexpired versions = new OldVersions(home, entry).last();
    if (versions != null) {
      add(
              FindingCode.PRUNE_BLOCKED,
              entry,
              "its bucket keeps deleted objects as old versions, and "
                  + (versions.unreadable()
                      ? "its lifecycle rules cannot be read"
                      : "no lifecycle rule expires them"),
              FixCommand.manual(
                  "Add a lifecycle rule that expires noncurrent versions%s, permit s3:GetLifecycleConfiguration, and repeat 'varve repo add'."
                      .formatted(RepositoryLocks.isLocked(entry) ? " after the lock period" : "")))
          .urgentIf(versions.pruned() && !versions.unreadable());
    }
    if (drive == null && entry.settings().s3() == null) {
      // Nothing can be done about the space of an absent drive.
      return;
    }
    boolean undamaged = AutoPrune.isUndamaged(home, entry);
    UnusedSpace.Obstacle obstacle = automatic && undamaged ? space.obstacle() : null;
    if (obstacle != null && !obstacle.equals(AutoPrune.NO_RESTIC)) {
      blocked(entry, obstacle).advice();
    }
    boolean manual = undamaged && !automatic;
    String shortage = drive == null ? null : shortage(entry, drive);
    UnusedSpace.Usage usage = space.worthPruning();
    if (shortage != null) {
      Finding finding =
          add(FindingCode.LOW_SPACE, entry, shortage, manual ? fix(entry, true) : list(entry))
              .advice();
      if (manual) {
        finding.or(automate(entry)).or(list(entry));
      }
    } else if (usage != null && manual) {
      String message =
          "no backup needs %s of its %s"
              .formatted(ByteSize.human(usage.unusedBytes()), ByteSize.human(usage.storedBytes()));
      add(FindingCode.PRUNE_ADVISED, entry, message, fix(entry, false))
          .or(automate(entry))
          .advice();
    }
  }

  private @Nullable String shortage(Repositories.Entry entry, RepositoryDrive drive)
      throws IOException {
    String free =
        "%s free of %s"
            .formatted(ByteSize.human(drive.freeBytes()), ByteSize.human(drive.totalBytes()));
    if (LowSpaceCheck.isLow(drive.freeBytes(), drive.totalBytes())) {
      return "its file system is nearly full: " + free;
    }
    Double days = SpaceHistory.daysLeft(context, entry);
    return days == null || days > HORIZON_DAYS
        ? null
        : "its file system will be full in about %s: %s"
            .formatted(Count.of(Math.max(1, Math.round(days)), "day"), free);
  }

  private Finding blocked(Repositories.Entry entry, UnusedSpace.Obstacle obstacle) {
    return add(
        FindingCode.PRUNE_BLOCKED,
        entry,
        "upkeep cannot prune it: " + obstacle.reason(),
        FixCommand.manual(obstacle.cure()));
  }

  private Finding add(FindingCode code, Repositories.Entry entry, String message, Fix fix) {
    return found.add(code, SubjectKind.REPOSITORY, entry.name(), message, fix);
  }

  private static Fix list(Repositories.Entry entry) {
    return FixCommand.of(BackupOperations.LIST, "backup list")
        .operand("repository", entry.name())
        .listing("Grow the file system, or keep fewer backups", "them");
  }

  private static Fix automate(Repositories.Entry entry) {
    // It has no command, because that needs the password.
    return FixCommand.manual(
        "Let upkeep prune it: varve repo add %s %s --auto-prune --password-file FILE"
            .formatted(entry.name(), ShellWord.of(entry.settings().location())));
  }

  /// @param full repacking might not fit
  private static Fix fix(Repositories.Entry entry, boolean full) {
    S3Settings s3 = entry.settings().s3();
    String options = "";
    String needs = "its password";
    if (s3 != null) {
      options =
          " -o s3.region=" + s3.region() + (s3.virtualHosted() ? " -o s3.bucket-lookup=dns" : "");
      needs +=
          s3.certificates() == null ? " and AWS_* variables" : ", AWS_* variables and --cacert";
    }
    return FixCommand.shell(
            "restic -r %s%s prune %s && %s"
                .formatted(
                    ShellWord.of(entry.settings().location()),
                    options,
                    full
                        ? "--max-repack-size 0"
                        : "--max-unused " + UnusedSpace.TOLERATED_PERCENT + "%",
                    RepositoryLocks.isLocked(entry) ? "varve repo lock" : "varve backup check"))
        .word(entry.name())
        .to("Prune it between backups, with " + needs);
  }
}
