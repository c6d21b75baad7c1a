// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("How the processes of a host read a layer.")
public record FoundReaders(
    @Doc("Some read it through the expected layer.") boolean known,
    @Doc("One reads it in another way.") boolean foreign) {}
