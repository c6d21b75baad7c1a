// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("Changes when a clone expires.")
public record SetVmExpiry(
    @Doc("A clone that has an expiry.") String vm,
    @Doc("A time such as `2h` or `2026-12-31`, or `never`, which is final.") String expires) {}
