// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.backup.Repositories;
import io.varve.backup.UnusedSpace;
import io.varve.backup.store.S3Settings;
import io.varve.image.words.ShellWord;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryLocks;
import java.io.IOException;
import java.util.List;

/// Advises a prune, from the last measurement of each repository's unused space.
record PruneCheck(OperationContext context, Findings found) {
  void run() throws IOException {
    Repositories home = RepositoryAccess.of(context);
    for (String name : context.caller().isLimitedToPools() ? List.<String>of() : home.names()) {
      Repositories.Entry entry = home.get(name);
      UnusedSpace.Usage usage = home.unusedSpace(entry).worthPruning();
      // A prune would delete what a damaged or lost backup could still be recovered from.
      if (usage != null
          && entry.settings().asOf() == null
          && home.checkProblem(entry) == null
          && home.inventory(entry).losses().isEmpty()) {
        found
            .add(
                FindingCode.PRUNE_ADVISED,
                SubjectKind.REPOSITORY,
                name,
                "no backup needs %s of its %s"
                    .formatted(
                        ByteSize.human(usage.unusedBytes()), ByteSize.human(usage.storedBytes())),
                fix(entry))
            .advice();
      }
    }
  }

  private static Fix fix(Repositories.Entry entry) {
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
            "restic -r %s%s prune --max-unused %d%% && %s"
                .formatted(
                    ShellWord.of(entry.settings().location()),
                    options,
                    UnusedSpace.TOLERATED_PERCENT,
                    RepositoryLocks.isLocked(entry) ? "varve repo lock" : "varve backup check"))
        .word(entry.name())
        .to("Prune it between backups, with " + needs);
  }
}
