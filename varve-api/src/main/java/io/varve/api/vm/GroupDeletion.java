// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

@Doc("What deleting a snapshot from several VMs did.")
public record GroupDeletion(@Doc("Each VM that had it.") List<VmDeletion> vms) implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return vms.stream()
        .flatMap(each -> Stream.ofNullable(each.failedPart(request)))
        .findFirst()
        .orElse(null);
  }
}
