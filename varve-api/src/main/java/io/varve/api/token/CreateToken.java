// SPDX-License-Identifier: Apache-2.0
package io.varve.api.token;

import io.varve.api.Doc;
import io.varve.api.Role;
import java.util.List;
import org.jspecify.annotations.Nullable;

public record CreateToken(
    @Doc("1 to 63 ASCII letters, digits, `.`, `_` or `-`. The audit log shows it.") String name,
    Role role,
    @Doc("The only pools that the token may use. Empty for all pools.") List<String> pools,
    @Doc("A duration such as `90d`, or a date. The default is never.") @Nullable String expires) {}
