// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.doctor;

import io.varve.api.ApiException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.PoolView;
import io.varve.ops.Addresses;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Where an adopted disk goes.
record Target(String pool, String name) {
  /// Reads `POOL/NAME`, or `NAME` where there is one pool only.
  ///
  /// @throws ApiException if the pool must be named
  static Target of(Varve varve, @Nullable String pool, String text) {
    DiskAddress address = Addresses.disk(pool, text);
    if (address.pool() != null) {
      return new Target(address.pool(), address.disk());
    }
    List<PoolView> pools = varve.pools().list();
    if (pools.size() == 1) {
      return new Target(pools.getFirst().name(), address.disk());
    }
    if (pools.isEmpty()) {
      throw ApiException.usage(
          "there is no pool for '%s'".formatted(text),
          "create one first: varve pool create main DIR");
    }
    String names = pools.stream().map(PoolView::name).collect(Collectors.joining(", "));
    throw ApiException.usage(
        "'%s' does not specify a pool, and there are several: %s".formatted(text, names),
        "use POOL/NAME, such as %s/%s".formatted(pools.getFirst().name(), address.disk()));
  }
}
