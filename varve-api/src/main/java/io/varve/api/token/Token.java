// SPDX-License-Identifier: Apache-2.0
package io.varve.api.token;

import io.varve.api.Doc;
import io.varve.api.Role;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A token, without its secret.")
public record Token(
    String name,
    Role role,
    @Doc("The only pools that the token may use. Empty for all pools.") List<String> pools,
    Instant created,
    @Nullable Instant expires) {

  public boolean isExpiredAt(Instant time) {
    return expires != null && !time.isBefore(expires);
  }
}
