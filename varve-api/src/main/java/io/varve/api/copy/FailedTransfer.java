// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;

@Doc("A disk that was not replicated.")
public record FailedTransfer(
    @Doc("Its address.") String disk,
    @Doc("The error code, in upper case with underscores.") String code,
    @Doc("Why.") String reason,
    @Doc("The fix; may be empty.") String cure) {}
