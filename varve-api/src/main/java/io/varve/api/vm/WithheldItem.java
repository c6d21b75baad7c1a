// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("A device or setting of an untrusted definition that is kept aside until the user decides.")
public record WithheldItem(
    @Doc("The whole device or setting, with passwords masked and control characters escaped.")
        String xml,
    WithheldEffect effect,
    @Doc("False if trust cannot bring it back, like the encryption of a restored disk.")
        boolean applicable) {}
