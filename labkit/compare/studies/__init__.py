"""Repeat a comparison across seeds, and across the values of one setting.

``varied``      works out what the varied setting changes
``quantities``  chooses the measure that decides who wins
``design``      checks a study, and yields the comparison at each point
``sampling``    runs and measures one point
``running``     simulates all points on all cores, or races them
``checking``    races a few short stretches, to check the model
``files``       saves the samples, and loads them again
``study``       ties these together, and presents the result
"""
