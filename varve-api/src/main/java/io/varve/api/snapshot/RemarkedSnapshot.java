// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;

@Doc("A snapshot with its description and expiry.")
public record RemarkedSnapshot(
    @JsonUnwrapped Snapshot snapshot, @Doc("Its description and expiry.") Remark remark) {}
