// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.vm.DefinitionChange;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The outcome of a boot test. A guest that does not boot is not an error of the request.")
public record VerifiedVm(
    @JsonUnwrapped Verification verification,
    @Doc("What the allow-list left out of the definition.") List<DefinitionChange> changes)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failedIf(
        !verification.passed(),
        "%s@%s did not boot".formatted(verification.vm(), verification.snapshot()));
  }
}
