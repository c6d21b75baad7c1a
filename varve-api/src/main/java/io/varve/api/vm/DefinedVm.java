// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

@Doc("The result of repairing a VM's definition.")
public record DefinedVm(
    @Doc("The VM.") String vm, @Doc("Empty if nothing was changed.") List<DefinitionChange> changes)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Judged.failedIf(
        request instanceof DefineVm asked
            && asked.trustDefinition()
            && changes.stream()
                .flatMap(change -> Stream.ofNullable(change.withheld()))
                .anyMatch(item -> item.applicable() || item.effect() == WithheldEffect.PROTECTION),
        "a part of the definition of VM '%s' is still withheld".formatted(vm));
  }
}
