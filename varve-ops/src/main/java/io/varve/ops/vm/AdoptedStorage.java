// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.ops.OperationContext;
import java.util.Optional;

/// A VM that runs on disks in pools, or a domain that a request may adopt.
final class AdoptedStorage extends PoolStorage {
  AdoptedStorage(String vm, OperationContext context) {
    super(vm, context);
  }

  @Override
  public void requireSendable(String to, boolean readFailed) {
    // The transfer reports each disk that has no snapshot.
  }

  @Override
  public boolean restoresImages(boolean toOriginal) {
    return false;
  }

  @Override
  public String describeCovering(boolean one) {
    return "Move %s into the pool".formatted(one ? "it" : "them");
  }

  @Override
  public Optional<String> describeRemains() {
    return Optional.empty();
  }
}
