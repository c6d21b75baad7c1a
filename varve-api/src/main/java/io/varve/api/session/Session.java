// SPDX-License-Identifier: Apache-2.0
package io.varve.api.session;

import io.varve.api.Doc;
import io.varve.api.Role;
import java.util.List;

@Doc("Who the server takes the caller for.")
public record Session(
    @Doc("The name of the token or the user.") String name,
    Role role,
    @Doc("The only pools that the caller may use. Empty for all pools.") List<String> pools) {}
