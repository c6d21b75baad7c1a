// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// The run of one input. It collects refusals, and lets every other failure through.
public final class Trial {
  private final List<Exception> refusals = new ArrayList<>();

  /// A call of a parser.
  public interface Step {
    void run() throws IOException;
  }

  /// Returns false if the step refused the input with a declared exception.
  public boolean attempt(Step step) {
    try {
      step.run();
      return true;
    } catch (IOException | VarveException e) {
      requireDeclared(e);
      refusals.add(e);
      return false;
    }
  }

  /// Records a refusal that the parser reported without an exception.
  public void refused(String message) {
    requireNoInternalError(message);
    refusals.add(new IOException(message));
  }

  public List<Exception> refusals() {
    return refusals;
  }

  /// Fails if a message reports an unchecked exception that the engine has caught.
  public static void requireNoInternalError(String message) {
    if (message.contains("internal error: ")) {
      throw new AssertionError(message);
    }
  }

  /// The engine wraps every unchecked exception, so look at the causes too.
  private static void requireDeclared(Throwable failure) {
    for (Throwable each = failure; each != null; each = each.getCause()) {
      Throwable cause = each.getCause();
      if (each instanceof VarveException wrapper
          && cause instanceof RuntimeException
          && !(cause instanceof VarveException)
          && (wrapper.code() == ProblemCode.INVALID_REQUEST
              || wrapper.code() == ProblemCode.IO_ERROR)) {
        throw new AssertionError("the engine caught " + cause, cause);
      }
    }
  }
}
