// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("Asks how the processes of a host read a layer.")
public record FindReaders(
    @Doc("The layer's id.") String layer,
    @Doc("The id of the layer through which they should read it.") String above) {}
