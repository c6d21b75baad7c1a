// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.ApiException;
import io.varve.engine.VarveException;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Spec;

/// A command. It turns its options into a request, calls the operation through its [Session], and
/// prints the result as text or JSON. The text of a dry run describes what would happen, and ends
/// with a line that says that nothing did.
abstract class Action implements Callable<Integer> {
  @Spec @Nullable CommandSpec spec;

  /// Does the work. What it throws becomes an error message and an exit code.
  abstract void run(Session session) throws Exception;

  @Override
  public final Integer call() throws Exception {
    CommandSpec own = Objects.requireNonNull(spec, "set by picocli");
    try (Session session = Session.of(own)) {
      try {
        DomainNames.replaceInArguments(session, own);
        run(session);
      } catch (VarveException | ApiException e) {
        throw OtherKind.named(session, own, e);
      }
      OptionSpec dryRun = own.findOption("--dry-run");
      if (dryRun != null && Boolean.TRUE.equals(dryRun.getValue())) {
        session.also(List.of("nothing was changed"));
      }
      return session.exitCode();
    }
  }
}
