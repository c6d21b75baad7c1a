// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.recovery;

import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.ops.OperationContext;
import io.varve.ops.repository.SelectedBackup;
import java.io.IOException;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Gives boot tests access to the repositories of a request's home.
public record BackupVerification(OperationContext context) implements Verifications.Backups {
  @Override
  public String select(Verifications.Spec spec, @Nullable String snapshot) throws IOException {
    String repository = Objects.requireNonNull(spec.repository());
    return SelectedBackup.selectForTest(context, repository, spec.vm(), snapshot).toString();
  }

  @Override
  public Restores.Transport transport(Restores.Spec restore) {
    return RestoreHandlers.transport(context, restore);
  }

  @Override
  public Verifications.Spec resolve(Verifications.Spec spec) {
    return spec.repository() != null || spec.pool() != null
        ? spec
        : context.storage(spec.vm()).withSource(spec);
  }
}
