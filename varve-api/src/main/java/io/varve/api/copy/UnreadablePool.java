// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;

@Doc("A pool whose replicas could not be listed.")
public record UnreadablePool(
    @Doc("Its name.") String pool,
    @Doc("The error code, in upper case with underscores.") String code,
    @Doc("Why.") String reason,
    @Doc("The fix; may be empty.") String cure) {}
