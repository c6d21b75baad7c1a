// SPDX-License-Identifier: Apache-2.0
package io.varve.api.token;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.Secret;

@Doc("A new token. This is the only time that its secret is shown.")
@Secret
public record IssuedToken(
    @JsonUnwrapped Token details,
    @Doc("The value for the header `Authorization: Bearer`.") String token) {}
