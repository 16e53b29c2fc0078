"""What a reservation is: its case, terms, signers, signatures and resources. All other rules build on these.

Begin with `ReservationState` in `_state`, and with `_terms` for what is stored beside the signed text. `_quorum` counts
signers, and `_signatures` verifies what people and nodes sign. `_resources` computes the capacity that workloads
reserve.
"""

__all__: list[str] = []
