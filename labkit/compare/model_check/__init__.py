"""Check the model on a broker. Plans and studies choose what to check, and put the result into words.

``trial_race``  races a workload on the broker at a higher speed, and predicts the same race with the model
``agreement``   decides whether a race counts, and whether its results agree with the prediction
``retiming``    replays a race in the model with the timings that were measured, to compare only the dispatch
"""
