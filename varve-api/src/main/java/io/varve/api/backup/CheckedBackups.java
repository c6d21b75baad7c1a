// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The result of a check.")
public record CheckedBackups(
    @Doc("True if there is no problem.") boolean ok,
    @Doc("The number of backups that were checked.") int backups,
    @Doc("Data downloaded and verified.") long readBytes,
    @Doc("What is missing, damaged or not locked.") List<String> problems)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failures(problems.stream());
  }
}
